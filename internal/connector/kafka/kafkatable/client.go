package kafkatable

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/connector/kafka"
	"github.com/flink-go/flink-go/internal/sql/connect/javatls"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
)

var kafkaProperties = option.Declare("Kafka properties", "These are the settings of Kafka's clients.",
	option.Text("bootstrap.servers", "", "The brokers as host:port, with commas between them").Required().
		OnEdit(option.IsBrokers),
	option.Text("client.id", "flink-go", "The name in the brokers' logs and quotas").Alias("client.id.prefix").
		OnEdit(option.IsFree),
	option.Text("client.rack", "", "The rack whose replicas a source prefers").OnEdit(option.IsFree),

	option.Text("group.id", "",
		"The consumer group whose offsets are read and committed. The source does not join it").OnEdit(option.IsFree),
	option.Flag("commit.offsets.on.checkpoint", "true", "Whether a completed checkpoint commits the group's offsets").
		OnEdit(option.IsFree),
	option.Flag("enable.auto.commit", "false", "Whether a job without checkpoints commits the offsets that it has "+
		"read, so that a failure can lose records. Any other job then commits with its checkpoints").OnceIgnored().
		OnEdit(option.IsFree),
	option.Integer("auto.commit.interval.ms", "5000", 0, math.MaxInt32,
		"The time between two such commits, at least 100 ms. A bounded read commits only at its end").OnceIgnored().
		OnEdit(option.IsFree),
	option.Choice("auto.offset.reset", "earliest", "Where a partition without an offset of the group starts. "+
		"`none`, the default in Flink, fails the job. See also `scan.skip-lost-records`", "earliest", "latest", "none").
		OnEdit(option.IsStart),
	option.Choice("isolation.level", "read_committed", "Whether open and aborted transactions are read, as they are "+
		"by default in Flink", "read_committed", "read_uncommitted").OnEdit(option.OnlyRead),
	option.Integer("fetch.max.bytes", "", 1, math.MaxInt32, "The most bytes of a fetch from one broker, unless its "+
		"first record batch is larger. By default it is 2 MiB. The worker's memory may lower it").OnceIgnored().
		OnEdit(option.IsFree),
	option.Integer("max.partition.fetch.bytes", "", 1, math.MaxInt32,
		"The most bytes of one partition in such a fetch, by default 1 MiB").OnceIgnored().OnEdit(option.IsFree),

	option.Choice("compression.type", "none", "The compression of written batches",
		"none", "gzip", "snappy", "lz4", "zstd").OnEdit(option.IsFree),
	option.Integer("max.request.size", "", 1<<10, math.MaxInt32, "The most bytes of a written batch, and so of a "+
		"record, up to 64 MiB. By default it is 1 MiB, or the topic's limit if that is lower").OnEdit(option.IsFree),
	option.Integer("delivery.timeout.ms", "120000", 0, math.MaxInt32, "How long an at-least-once sink waits for "+
		"brokers that acknowledge nothing. A value below the default counts as that").OnceIgnored().OnEdit(option.IsFree),
	option.Flag("allow.auto.create.topics", "true", "Whether a sink asks for a missing topic, which brokers with "+
		"`auto.create.topics.enable` create. For a source, a missing topic is an error").OnceIgnored().
		OnEdit(option.IsFree),
	option.Integer("linger.ms", "", 0, math.MaxInt64,
		"How long a record waits for others to fill its batch, up to 1 min").OnEdit(option.IsFree),
	option.Integer("transaction.timeout.ms", "", 1000, math.MaxInt32,
		"The life of a transaction, by default 15 minutes. It must cover the longest downtime of the job").
		OnEdit(option.IsFree),

	option.Choice("security.protocol", "PLAINTEXT", "Whether connections are encrypted, and authenticated by SASL",
		"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL").OnEdit(option.IsFree),
	option.Choice("sasl.mechanism", "", "How the client authenticates", "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512",
		"OAUTHBEARER", "AWS_MSK_IAM").Refusing("use PLAIN, SCRAM, OAuth or mutual TLS", "GSSAPI").OnEdit(option.IsFree),
	option.Secret("sasl.jaas.config", "A login module with `username=\"...\"` and `password=\"...\"`, or with the "+
		"entries for [OAuth or IAM](kafka.md#logins-in-sql)"),
	option.Secret("sasl.oauthbearer.token.endpoint.url",
		"Where client credentials are exchanged for tokens, or `file:/path` of a token that another program renews"),
	option.Secret("sasl.oauthbearer.client.credentials.client.id", "In place of `clientId` in the login module"),
	option.Secret("sasl.oauthbearer.client.credentials.client.secret", "In place of `clientSecret` there"),
	option.Text("sasl.oauthbearer.scope", "", "In place of `scope` there").OnEdit(option.IsFree),
	option.Flag("sasl.oauthbearer.header.urlencode", "false", "Whether the client's ID and secret are URL-encoded").
		OnceIgnored().OnEdit(option.IsFree),
	option.Integer("sasl.login.read.timeout.ms", "10000", 1, math.MaxInt32, "How long a request for a token may take").
		OnceIgnored().OnEdit(option.IsFree),
	option.Family("ssl.", javatls.Options),

	option.Harmless("the client sizes its own buffers and requests",
		"batch.size", "buffer.memory", "fetch.max.wait.ms", "fetch.min.bytes", "max.poll.records",
		"fetch.message.max.bytes", "message.max.bytes", "max.message.bytes",
		"receive.buffer.bytes", "send.buffer.bytes", "compression.*.level", "buffer.memory.allocation.strategy"),
	option.Harmless("a running source waits for its brokers, and a sink retries until its delivery or transaction "+
		"times out", "connections.max.idle.ms", "default.api.timeout.ms", "max.block.ms", "metadata.*",
		"reconnect.backoff.*", "request.timeout.ms", "retries", "retry.backoff.*", "socket.*", "client.dns.lookup",
		"bootstrap.resolve.timeout.ms"),
	option.Harmless("writes are in order, idempotent if the brokers allow it, and wait for all replicas in sync",
		"acks=all|-1", "enable.idempotence=true", "max.in.flight.requests.per.connection"),
	option.Harmless("the source does not join its group",
		"group.instance.id", "group.protocol", "group.remote.assignor", "heartbeat.interval.ms", "max.poll.interval.ms",
		"partition.assignment.strategy", "session.timeout.ms", "share.*", "internal.*"),
	option.Harmless("today's clients call it 'enable.auto.commit'", "auto.commit.enable=false"),
	option.Harmless("set 'scan.topic-partition-discovery.interval', as in Flink",
		"partition.discovery.interval.ms", "flink.partition-discovery.interval-millis"),
	option.Harmless("the table's formats make and read the bytes",
		"key.serializer", "value.serializer", "key.deserializer", "value.deserializer",
		"schema.registry.*", "basic.auth.*", "specific.avro.reader", "auto.register.schemas"),
	option.Harmless("the connector has its own metrics",
		"metric.reporters", "metrics.*", "enable.metrics.push=false", "auto.include.jmx.reporter",
		"confluent.monitoring.*", "register.consumer.metrics", "register.producer.metrics", "flink.disable-metrics"),
	option.Harmless("records without a key are spread evenly",
		"partitioner.adaptive.partitioning.enable", "partitioner.availability.timeout.ms", "partitioner.rack.aware"),
	option.Harmless("checksums are always verified", "check.crcs=true"),
	option.Harmless("a pattern never matches internal topics", "exclude.internal.topics=true"),
	option.Harmless("the sink names its transactions after 'sink.transactional-id-prefix'", "transactional.id"),
	option.Harmless("it is a setting of the brokers, or of their administration",
		"transaction.max.timeout.ms", "zookeeper.*", "bootstrap.controllers", "auto.create.topics.enable"),
	option.Harmless("it is for Kerberos, which is refused as 'sasl.mechanism'", "sasl.kerberos.*", "kerberos.*"),
	option.Harmless("tokens are requested with a client secret, renewed after half of their life, and checked by the "+
		"brokers", "sasl.oauthbearer.*", "sasl.login.*"),
	option.Harmless("the login is that of 'sasl.mechanism' and 'sasl.jaas.config'",
		"sasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler",
		"sasl.login.callback.handler.class="+oauthPackage+"OAuthBearerLoginCallbackHandler|"+
			oauthPackage+"secured.OAuthBearerLoginCallbackHandler|"+
			"io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler"),
	option.Harmless("it is for 'config.providers'", "config.providers.*"),

	option.Refused("set 'sink.partitioner'", "partitioner.ignore.keys=false",
		"partitioner.class=org.apache.kafka.clients.producer.internals.DefaultPartitioner").WhenWritten(),
	option.Refused("Java classes cannot be loaded", "interceptor.classes").Unless("they only observe records",
		onlyObserve),
	option.Refused("Java classes cannot be loaded", "security.providers"),
	option.Refused("write a secret as ${env:NAME} or ${file:/path}", "config.providers").
		Unless("only secrets have placeholders", onlySecretsHavePlaceholders),
	option.Refused("set 'sink.delivery-guarantee' = 'exactly-once'", "transaction.two.phase.commit.enable=false").
		WhenWritten(),
	option.UnknownTo("Kafka's Java client", "*", "bootstrap.servers", "security.protocol", "group.id", "isolation.level",
		"auto.offset.reset", "transaction.timeout.ms"),
)

// observers are the packages of interceptors for monitoring and tracing. Others may change records.
var observers = []string{
	"io.confluent.monitoring.clients.interceptor.", "io.opentelemetry.instrumentation.kafkaclients.",
	"io.opentracing.contrib.kafka.", "brave.kafka.interceptor.", "com.hortonworks.smm.kafka.monitoring.interceptors.",
}

func onlyObserve(_ map[string]string, classes string) bool {
	return !slices.ContainsFunc(option.SplitList(classes, ","), func(class string) bool {
		return !slices.ContainsFunc(observers, func(prefix string) bool { return strings.HasPrefix(class, prefix) })
	})
}

// onlySecretsHavePlaceholders reports that no placeholder can be mistaken for a value. One in a secret is replaced, or
// else fails the authentication.
func onlySecretsHavePlaceholders(table map[string]string, _ string) bool {
	for key, value := range table {
		if strings.HasPrefix(key, "properties.") && strings.Contains(value, "${") && !conf.IsSecret(key) {
			return false
		}
	}
	return true
}

// kafkaWording names options in the errors of the connector, in place of the fields of its Go API. It has pairs.
var kafkaWording = []string{
	"SkipLostRecords", "'scan.skip-lost-records' = 'true'",
	"IgnoreLostTransactions", "'sink.ignore-lost-transactions' = 'true'",
	"ExactlyOnce needs a TransactionalIDPrefix", "exactly-once needs a 'sink.transactional-id-prefix'",
	"TransactionalIDPrefix", "'sink.transactional-id-prefix'",
	"TransactionTimeout", "'properties.transaction.timeout.ms'",
	"MaxMessageBytes", "'properties.max.request.size'",
	"DeliveryTimeout", "'properties.delivery.timeout.ms'",
	"AutoCommitInterval", "'properties.enable.auto.commit' = 'true'",
	"Cluster.Brokers", "'properties.bootstrap.servers'",
	"Cluster.SASL and its secret", "'properties.sasl.mechanism' and 'properties.sasl.jaas.config'",
	"OAuth.TokenURL", "'" + tokenURLKey + "'",
	"OAuth.ClientID, its secret and OAuth.Scope", "clientId, clientSecret and scope",
	"OAuth.URLEncode", "'" + urlEncodeKey + "'",
	"OAuth.Timeout", "'" + timeoutKey + "'",
	"OAuth.TLSFunc", "ssl.truststore.location in '" + jaasKey + "'",
	"IAM.Region", "awsRegion in '" + jaasKey + "'",
	"TLS.CAFile and TLS.ServerName", "'properties.ssl.truststore.location', and the host names in the certificate",
	"Message.Time", "the metadata column 'timestamp'",
	"the Pattern", "the 'topic-pattern'",
	"Pattern: ", "option 'topic-pattern': ",
	"choose another fallback than None", "set 'properties.auto.offset.reset' to 'earliest' or 'latest'",
	"its Stop since", "its 'scan.bounded.mode' since",
	"give it a new UID and start it at Committed", "rename the table, and start it at 'group-offsets'",
	"give the source a new UID", "rename the table",
	"give the sink a new UID", "rename the table",
}

func kafkaCluster(o *option.Values) kafka.Cluster {
	c := kafka.Cluster{Brokers: option.SplitList(o.Text("properties.bootstrap.servers"), ",")}
	c.Wording = strings.NewReplacer(kafkaWording...)
	for i, broker := range c.Brokers { // Java's client ignores a scheme such as PLAINTEXT://
		if _, address, ok := strings.Cut(broker, "://"); ok {
			c.Brokers[i] = address
		}
	}
	c.ClientOptions = []kgo.Opt{kgo.ClientID(o.Text("properties.client.id")), kgo.Rack(o.Text("properties.client.rack"))}
	if key := "properties.linger.ms"; o.IsSet(key) {
		linger := min(o.Integer(key), time.Minute.Milliseconds())
		c.ClientOptions = append(c.ClientOptions, kgo.ProducerLinger(time.Duration(linger)*time.Millisecond))
	}
	protocol := o.Choice("properties.security.protocol")
	why := "'properties.security.protocol' is " + protocol
	if strings.HasSuffix(protocol, "SSL") {
		c.TLSFunc = javatls.Read(o, "properties.ssl.").Load
	} else {
		for _, k := range javatls.Options.DeclaredKeys("properties.ssl.") {
			if k.Class == option.ImplementedClass {
				o.Unused(why, k.Key)
			}
		}
	}
	if strings.HasPrefix(protocol, "SASL") {
		c.SASL = kafkaSASL(o)
	} else {
		o.Unused(why, "properties.sasl.mechanism", jaasKey)
		o.Unused(why, oauthKeys...)
	}
	return c
}
