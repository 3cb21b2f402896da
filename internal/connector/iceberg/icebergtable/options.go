package icebergtable

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/iceberg"
	_ "github.com/flink-go/flink-go/internal/connector/iceberg/sigv4" // Any script may need it.
	"github.com/flink-go/flink-go/internal/sql/connect/option"
)

const restCatalogClass = "org.apache.iceberg.rest.RESTCatalog"

const onlyREST = "only REST catalogs are supported: set 'catalog-type' = 'rest' and the 'uri' of one. That of Glue " +
	"is https://glue.REGION.amazonaws.com/iceberg, with 'rest.sigv4-enabled' = 'true', 'rest.signing-name' = 'glue' " +
	"and the ID of your account as 'warehouse'. Recent Hive metastores have such an address too, and a REST catalog " +
	"can register the tables of any other"

func free(o option.Option) option.Option { return o.OnEdit(option.IsFree) }

// serverOptions say where the catalog and the files are.
var serverOptions = option.Declare("iceberg catalog",
	"These are for `CREATE CATALOG` with `'type' = 'iceberg'`, and for a table of the connector `iceberg`.",
	option.Refused(onlyREST, "catalog-type=rest", "catalog-impl="+restCatalogClass),
	option.Text("uri", "", "The URL of the REST catalog").Required().
		OnEdit(option.IsAddress.Of(func(uri string) string { return strings.TrimRight(uri, "/") })),
	option.Text("warehouse", "", "The name or location of the warehouse, if the catalog has several").
		OnEdit(option.IsPlace),
	option.Text("prefix", "", "The start of the catalog's paths, if it does not send one").OnEdit(option.IsPlace),
	option.Text("base-namespace", "", "The namespace that holds the databases, with dots between its levels").
		OnEdit(option.IsPlace),
	free(option.Text("default-database", "default", "The current database after `USE CATALOG`")),
	free(option.Text("base-location", "", "The directory for new tables, which get `database/table` below it. Unset: "+
		"the catalog chooses; not in Flink")),
	free(option.Flag("drop.purge", "", "Whether `DROP TABLE` asks the catalog to delete the files. Unset: as "+
		"`cache-enabled`; not in Flink")),
	free(option.Flag("cache-enabled", "true", "With `false`, `DROP TABLE` keeps the files, as in Flink. Nothing is "+
		"cached between scripts")),
	option.Secret("token", "A bearer token for the catalog"),
	option.Secret("credential", "`client-id:secret`, which is exchanged for tokens by OAuth2"),
	free(option.Text("oauth2-server-uri", "", "Where that is done. Unset: at the catalog")),
	free(option.Text("scope", "", "The scope of those tokens. Unset: `catalog`")),
	free(option.Text("audience", "", "Their audience")),
	free(option.Text("resource", "", "The resource that they are for")),
	option.Secret("header.*", "A header for each request to the catalog"),
	free(option.Flag("rest.sigv4-enabled", "false", "Whether requests are signed for AWS")),
	free(option.Choice("rest.auth.type", "", "With `sigv4`, the same", "none", "oauth2", "sigv4")),
	free(option.Text("rest.signing-name", "", "The service: `glue` or `s3tables`. Unset: `execute-api`")),
	free(option.Text("rest.signing-region", "", "Its region. Unset: that in `uri`, `client.region`, or that of the "+
		"process")),
	option.Secret("rest.access-key-id", "The key that signs. Unset: that of the process, which on a cluster needs "+
		"`security.sql-cloud-role`"),
	option.Secret("rest.secret-access-key", "The secret of that key"),
	option.Secret("rest.session-token", "The session token of that key"),
	free(option.Text("client.assume-role.arn", "", "A role that the key assumes, for the catalog and for S3")),
	free(option.Text("client.assume-role.region", "", "Where it does so. Unset: in the region of the catalog")),
	free(option.Text("client.assume-role.external-id", "", "The external ID that the role demands")),
	free(option.Text("client.assume-role.session-name", "", "The name of its sessions. Unset: `flink-go`")),
	free(option.Text("s3.endpoint", "", "The URL of an S3 service other than Amazon's")),
	free(option.Flag("s3.path-style-access", "", "Whether the bucket is part of the path, and not of the host name")),
	free(option.Flag("s3.delete-enabled", "", "With `false`, files in S3 stay when they are no longer needed")),
	free(option.Text("client.region", "", "The region of the buckets").Alias("s3.region", "aws.region")),
	option.Secret("s3.access-key-id", "The key for S3. Unset: one from the catalog, or from the environment"),
	option.Secret("s3.secret-access-key", "The secret of that key"),
	option.Secret("s3.session-token", "The session token of that key"),
	free(option.Choice("s3.sse.type", "", "How S3 encrypts new files", "none", "s3", "kms", "dsse-kms")),
	free(option.Text("s3.sse.key", "", "The ID of the key for `kms` or `dsse-kms`")),
	option.Harmless("the location of a file says how it is opened", "io-impl=org.apache.iceberg.aws.s3.S3FileIO|"+
		"org.apache.iceberg.io.ResolvingFileIO|org.apache.iceberg.hadoop.HadoopFileIO"),
	option.Harmless("each script asks the catalog again", "cache.expiration-interval-ms"),
	option.Harmless("tokens are renewed when they expire", "token-refresh-enabled=true", "token-expires-in-ms",
		"token-exchange-enabled=false", "client.assume-role.timeout-sec"),
	option.Harmless("it is for the Java library", "property-version=1", "clients", "hive-conf-dir", "hadoop-conf-dir",
		"flink.hadoop.*", "rest.client.*", "http-client.*", "rest-metrics-reporting-enabled=false", "metrics-reporter-impl",
		"s3.multipart.*", "s3.delete.*", "s3.retry.*", "s3.staging-dir", "s3.checksum-enabled"),
	option.Refused("use 'token', 'credential' or 'rest.sigv4-enabled'", "rest.auth.*"),
	option.Refused("set a key or a role, or let the catalog give a key", "client.assume-role.tags.*",
		"client.factory=org.apache.iceberg.aws.AssumeRoleAwsClientFactory",
		"client.credentials-provider*", "s3.remote-signing-enabled=false"),
	option.Refused("set that for the bucket", "s3.acl", "s3.write.*"),
)

// The values of starting-strategy.
const (
	scanFirst     = "TABLE_SCAN_THEN_INCREMENTAL"
	fromLatest    = "INCREMENTAL_FROM_LATEST_SNAPSHOT"
	afterLatest   = "INCREMENTAL_FROM_LATEST_SNAPSHOT_EXCLUSIVE"
	fromEarliest  = "INCREMENTAL_FROM_EARLIEST_SNAPSHOT"
	fromSnapshot  = "INCREMENTAL_FROM_SNAPSHOT_ID"
	fromTimestamp = "INCREMENTAL_FROM_SNAPSHOT_TIMESTAMP"
)

func anyInteger(key, doc string) option.Option {
	return option.Integer(key, "", math.MinInt64, math.MaxInt64, doc)
}

var sourceOptions = option.Declare("iceberg source", "These may also be properties of a table in a catalog.",
	anyInteger("snapshot-id", "The snapshot to read. Unset: the current one").OnEdit(option.IsPosition),
	anyInteger("as-of-timestamp", "Read the snapshot that was current at this time, in milliseconds since 1970").
		OnEdit(option.IsPosition),
	option.Text("tag", "", "Read the snapshot with this tag").OnEdit(option.IsPosition),
	option.Flag("streaming", "false", "Whether the rows of later snapshots follow. It is `true` in a materialized table").
		OnEdit(option.IsPosition),
	free(option.Duration("monitor-interval", "10 s", "How often a stream looks for new snapshots")),
	option.Choice("starting-strategy", "", "Where a stream begins. Unset: after `start-snapshot-id` or at "+
		"`start-snapshot-timestamp`, and otherwise with all rows", scanFirst, fromLatest, afterLatest, fromEarliest,
		fromSnapshot, fromTimestamp).OnEdit(option.IsStart),
	anyInteger("start-snapshot-id", "The snapshot for that").OnEdit(option.IsStart),
	anyInteger("start-snapshot-timestamp", "The time for that, in milliseconds since 1970").OnEdit(option.IsStart),
	option.Flag(changelogKey, "false", "Whether a stream also has the updates and deletes of each commit; not in Flink"),
	option.Flag(skipKey, "false", "Whether a stream skips a commit that removes or updates rows, with a warning, "+
		"instead of failing. Flink always skips it").OnEdit(option.IsSkip),
	option.Harmless("it only tunes Flink's source", "split-size", "split-lookback", "split-file-open-cost",
		"include-column-stats", "max-planning-snapshot-count", "max-allowed-planning-failures"),
	option.Harmless("the case of names always counts", "case-sensitive=true"),
	option.Refused("read one snapshot, or a stream", "end-snapshot-id", "start-tag", "end-tag"),
	option.Refused("write LIMIT in the query", "limit=-1"),
	option.Refused("declare a WATERMARK", "watermark-column", "watermark-column-time-unit"),
)

const createKey = "sink.create-table"

// propertyKeys are those of the options that become properties of a table that its sink creates.
var propertyKeys = []string{"format-version", "write.*", "read.*", "commit.*", "history.*", "gc.enabled", "comment"}

var tableOptions = option.Declare("iceberg", "A table of an Iceberg catalog takes these in a hint.", append(
	propertyOptions(),
	free(option.Text("catalog-name", "", "A name for the catalog, which Flink requires")),
	option.Text("catalog-database", "", "The database in the catalog. Unset: that of this table").OnEdit(option.IsPlace),
	option.Text("catalog-table", "", "The table in that database. Unset: the name of this table").OnEdit(option.IsPlace),
	free(option.Flag(createKey, "true", "Whether a sink creates the table if it is missing. It is `false` for the "+
		"tables of a catalog; not in Flink")),
	option.Text("branch", "main", "The branch to read").OnEdit(option.IsPlace),
	option.Family("", serverOptions), option.Family("", sourceOptions), option.Family("", sinkOptions),
)...)

func propertyOptions() (all []option.Option) {
	for _, key := range propertyKeys {
		all = append(all, free(option.Text(key, "", "A property for the table, if its sink creates it")))
	}
	return all
}

// server is where a catalog and its files are.
type server struct {
	settings        map[string]string             // under the keys of Iceberg's Java library
	secrets         map[string]option.SecretValue // likewise
	base            []string                      // the namespace that holds the databases
	defaultDatabase string
	purges          bool // when it drops a table
}

func (s *server) config() iceberg.Config {
	c := iceberg.Config{Properties: s.settings, Secrets: map[string]func() (string, error){}}
	for key, secret := range s.secrets {
		c.Secrets[key] = secret.Read
	}
	return c
}

func (s *server) namespace(database string) []string { return append(slices.Clone(s.base), database) }

func (s *server) nameOf(database, table string) iceberg.Name {
	return iceberg.Name{Namespace: s.namespace(database), Table: table}
}

func readServer(o *option.Values) *server {
	s := &server{
		settings: map[string]string{}, secrets: map[string]option.SecretValue{},
		base: option.SplitList(o.Text("base-namespace"), "."), defaultDatabase: o.Text("default-database"),
	}
	for _, key := range []string{
		"uri", "warehouse", "prefix", "oauth2-server-uri", "scope", "audience", "resource", "s3.endpoint", "client.region",
		"s3.sse.key", "base-location", "rest.signing-name", "rest.signing-region", "client.assume-role.arn",
		"client.assume-role.region", "client.assume-role.external-id", "client.assume-role.session-name",
	} {
		s.settings[key] = o.Text(key)
	}
	if s.settings["rest.auth.type"] = o.Choice("rest.auth.type"); o.Flag("rest.sigv4-enabled") {
		s.settings["rest.auth.type"] = "sigv4"
	}
	// Flink's cache happens to turn each drop into a purge.
	if s.purges = o.Flag("cache-enabled"); o.IsSet("drop.purge") {
		s.purges = o.Flag("drop.purge")
	}
	s.settings["s3.sse.type"] = o.Choice("s3.sse.type")
	for _, key := range []string{"s3.path-style-access", "s3.delete-enabled"} {
		if o.IsSet(key) {
			s.settings[key] = strconv.FormatBool(o.Flag(key))
		}
	}
	maps.DeleteFunc(s.settings, func(_, value string) bool { return value == "" })
	for key := range o.All.Given {
		if k, ok := option.FindKey(o.Keys, key); ok && k.Type.Name == "secret" {
			s.secrets[key] = o.Secret(key)
		}
	}
	if err := s.config().Check(); err != nil && s.settings["uri"] != "" {
		o.Failf("uri", "%w", err)
	}
	return s
}
