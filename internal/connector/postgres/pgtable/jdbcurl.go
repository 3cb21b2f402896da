package pgtable

import (
	"cmp"
	"crypto/tls"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/jdbc/jdbctable"
	"github.com/flink-go/flink-go/internal/format/keystore"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
	"github.com/flink-go/flink-go/internal/sys/lazy"
)

const (
	libpqFactory         = "org.postgresql.ssl.LibPQFactory"
	nonValidatingFactory = "org.postgresql.ssl.NonValidatingFactory"
	javaFactory          = "org.postgresql.ssl.DefaultJavaSSLFactory"
)

var jdbcParameters = option.Declare("JDBC URL parameters",
	"These follow the `?` in the `url` of `jdbc`, in any case. Files are read where the subtasks run.",
	option.Secret("user", "The user, unless the option `username` is set"),
	option.Secret("password", "The password, unless the option `password` is set"),
	option.Choice("ssl", "false", "Any other value, or none, makes `verify-full` the default of `sslmode`",
		"true", "false").OnEdit(option.IsFree),
	option.Choice("sslmode", "", "Whether TLS is used and the server is verified; by default `prefer`",
		"disable", "allow", "prefer", "require", "verify-ca", "verify-full").OnEdit(option.IsFree),
	option.Text("sslrootcert", "", "A PEM file with the certificates of the trusted CAs").OnEdit(option.IsFree),
	option.Text("sslcert", "", "A PEM file with the client's certificate").OnEdit(option.IsFree),
	option.Text("sslkey", "", "The client's key: PEM, PKCS #8 in DER (`.pk8`), or PKCS #12 (`.p12`), which needs no "+
		"`sslcert`").OnEdit(option.IsFree),
	option.Secret("sslpassword", "The password of that key"),
	option.Choice("sslNegotiation", "", "`direct` begins with TLS, from PostgreSQL 17 on", "postgres", "direct").
		OnEdit(option.IsFree),
	option.Choice("sslfactory", libpqFactory, "The second makes `ssl` mean `require`, and the third verifies the server",
		libpqFactory, nonValidatingFactory, javaFactory).OnEdit(option.IsFree),
	option.Choice("channelBinding", "", "Whether authentication is bound to the TLS session; by default `prefer`",
		"disable", "prefer", "require").Alias("channel_binding").OnEdit(option.IsFree),
	option.Text("requireAuth", "", "The methods of authentication that are accepted, or with `!` those that are not").
		OnEdit(option.IsFree),
	option.Choice("targetServerType", "any", "Which of the hosts is used; `preferPrimary` with several requires one",
		"any", "primary", "master", "preferPrimary", "secondary", "slave", "preferSecondary", "preferSlave").
		OnEdit(option.IsFree),
	option.Flag("readOnly", "false", "The table cannot be written").OnEdit(option.IsFree),
	option.Choice("readOnlyMode", "transaction", "`ignore` undoes `readOnly`", "ignore", "transaction", "always").
		OnEdit(option.IsFree),
	option.Text("currentSchema", "", "The search path").OnEdit(option.IsPlace),
	option.Text("options", "", "Settings of the session, such as `-c work_mem=64MB` or `-c timezone=UTC`. "+
		"Its timeouts and the formats of values are fixed").OnEdit(option.IsAddress), // It can set the search path.
	option.Integer("connectTimeout", "", 0, 2147484, "The seconds allowed for connecting; by default 30").
		OnEdit(option.IsFree),
	option.Number("loginTimeout", "", 0, 2147484, "The same; the lower of the two counts").OnEdit(option.IsFree),

	option.Harmless("it tunes the Java driver", "adaptiveFetch", "adaptiveFetchMaximum", "adaptiveFetchMinimum",
		"allowEncodingChanges", "assumeMinServerVersion", "autosave", "binaryTransfer", "binaryTransferDisable",
		"binaryTransferEnable", "cancelSignalTimeout", "classLoaderStrategy", "cleanupSavepoints", "connectExecutor",
		"connectExecutorArg", "databaseMetadataCacheFields", "databaseMetadataCacheFieldsMiB", "defaultRowFetchSize",
		"disableColumnSanitiser", "escapeSyntaxCallMode", "flushCacheOnDdl", "groupStartupParameters",
		"hideUnprivilegedObjects", "hostRecheckSeconds", "loggerFile", "loggerLevel", "logUnclosedConnections",
		"maxResultBuffer", "maxSendBufferSize", "pemKeyAlgorithm", "preferQueryMode", "preparedStatementCacheQueries",
		"preparedStatementCacheSizeMiB", "prepareThreshold", "protocolVersion", "quoteReturningIdentifiers",
		"receiveBufferSize", "reWriteBatchedInserts", "reWriteBatchedInsertsSize", "sendBufferSize", "tcpKeepAlive=true",
		"tcpNoDelay=true", "unknownLength", "xmlFactoryFactory"),
	option.Harmless("a session fails after a minute without an answer", "socketTimeout", "queryTimeout",
		"sslResponseTimeout"),
	option.Harmless("the names of sessions identify the attempts of a job", "ApplicationName"),
	option.Harmless("the server converts text to the type of its column", "stringtype=unspecified"),
	option.Harmless("reading a boolean as a number is an error", "convertBooleanToNumeric=false"),
	option.Harmless("hosts are tried in their order", "loadBalanceHosts=false"),
	option.Harmless("the system chooses the local address", "localSocketAddress"),
	option.Harmless("a server that asks for Kerberos or SSPI is not connected to", "gsslib", "gssResponseTimeout",
		"gssUseDefaultCreds", "jaasApplicationName", "jaasLogin", "kerberosServerName", "sspiServiceClass", "useSpnego"),
	option.Harmless("PostgreSQL's driver would ignore it too, and only sslmode or ssl demand TLS",
		"useSSL=false", "requireSSL=false", "verifyServerCertificate=false"),
	option.Harmless("no Java class is asked for a password: set password or sslpassword",
		"authenticationPluginClassName", "sslpasswordcallback"),
	option.Harmless("it is for a Java class", "socketFactoryArg", "sslfactoryarg"),
	option.Harmless("the connector opens a replication session where it needs one", "replication=false"),

	option.Refused("use sslmode", "gssEncMode=allow|disable|prefer"),
	option.Refused("it needs a Java class: use sslmode and sslrootcert, or a proxy", "socketFactory",
		"sslhostnameverifier"),
	option.Refused("write the host, port and database before the ?", "PGHOST", "PGPORT", "PGDBNAME", "service"),
	option.Refused("remove it", "logServerErrorDetail=true", "scramMaxIterations=100000"),
	option.UnknownTo("PostgreSQL's JDBC driver", "*"),
).IgnoringCase()

// database is a table in PostgreSQL.
type database struct {
	*connect.Table
	name                        string            // as PostgreSQL spells it
	settings                    map[string]string // by libpq's names
	user, password, keyPassword option.SecretValue
	readOnly                    bool
}

func (d *database) dsn() (string, error) {
	user, userErr := d.user.Read()
	keyPassword, keyErr := d.keyPassword.Read()
	password, err := d.password.Read()
	if err = cmp.Or(userErr, keyErr, err); err != nil {
		return "", err
	}
	settings := maps.Clone(d.settings)
	settings["user"], settings["password"], settings["sslpassword"] = user, password, keyPassword
	var words []string
	escapes := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
	for key, value := range settings {
		if err := checkFileSetting(key, value); err != nil {
			return "", err
		}
		if value != "" {
			words = append(words, key+"='"+escapes.Replace(value)+"'")
		}
	}
	return strings.Join(words, " "), nil
}

// checkFileSetting refuses a libpq setting that names a file which SQL may not read, since the driver opens it itself.
func checkFileSetting(key, value string) error {
	namesFile := slices.Contains([]string{"sslcert", "sslkey", "sslrootcert", "passfile", "servicefile"}, key)
	if !namesFile || value == "" || key == "sslrootcert" && value == "system" {
		return nil
	}
	return option.Unreadable(key, fileaccess.CheckFile(value))
}

// certificates reads the client's key in the formats of Java's driver. It leaves those of libpq to the Go driver.
func (d *database) certificates() ([]tls.Certificate, error) {
	if d.settings["sslkey"] == "" || d.settings["sslmode"] == "disable" {
		return nil, nil
	}
	key, err := fileaccess.ReadFile(d.settings["sslkey"])
	if err != nil || plainPEMKey().Match(key) {
		return nil, option.Unreadable("sslkey", err)
	}
	password, err := d.keyPassword.Read()
	if err != nil {
		return nil, err
	}
	var chain []byte
	if path := d.settings["sslcert"]; path != "" {
		if chain, err = fileaccess.ReadFile(path); err != nil {
			return nil, option.Unreadable("sslcert", err)
		}
	}
	own, err := keystore.Pair(key, chain, password)
	return []tls.Certificate{own}, option.Unreadable("sslkey", err)
}

var plainPEMKey = lazy.Regexp(`-----BEGIN (RSA |EC )?PRIVATE KEY-----`)

func (d *database) readURL(o *option.Values, url jdbctable.URL) {
	var hosts, ports []string
	for _, server := range url.Servers {
		hosts, ports = append(hosts, server.Host), append(ports, cmp.Or(server.Port, "5432"))
	}
	d.settings = map[string]string{
		"host": strings.Join(hosts, ","), "port": strings.Join(ports, ","), "dbname": url.Database,
	}
	for key, value := range url.Parameters {
		if strings.EqualFold(key, "ssl") {
			url.Parameters[key] = strconv.FormatBool(!strings.EqualFold(value, "false"))
		}
	}
	d.readParameters(url.Within(o, jdbcParameters))
}

// sessionAttributes are libpq's names for the values of targetServerType.
var sessionAttributes = map[string]string{
	"primary": "read-write", "master": "read-write", "preferPrimary": "read-write", "secondary": "read-only",
	"slave": "read-only", "preferSecondary": "prefer-standby", "preferSlave": "prefer-standby",
}

// fixedSettings finds those settings in the parameter options that the connector sets in each session.
var fixedSettings = lazy.Regexp(`(?i)(?:-c\s*|--)(datestyle|intervalstyle|client_encoding|` +
	`extra_float_digits|bytea_output|standard_conforming_strings|application_name|tcp_keepalives_\w+|` +
	`(?:statement|transaction|idle_session|idle_in_transaction_session)_timeout)=`)

// readParameters applies those of the JDBC driver.
func (d *database) readParameters(p *option.Values) {
	for key, own := range map[string]*option.SecretValue{"user": &d.user, "password": &d.password} {
		if given := p.Secret(key); own.Text == "" && given.Text != "" {
			*own = given
		}
	}
	d.keyPassword = p.Secret("sslpassword")
	d.readOnly = p.Choice("readOnlyMode") != "ignore"
	d.readOnly = p.Flag("readOnly") && d.readOnly
	target := p.Choice("targetServerType")
	if target == "preferPrimary" && !strings.Contains(d.settings["host"], ",") {
		target = "any"
	}
	maps.Copy(d.settings, map[string]string{
		"sslmode": sslMode(p), "sslrootcert": p.Text("sslrootcert"), "sslcert": p.Text("sslcert"),
		"sslkey": p.Text("sslkey"), "sslnegotiation": p.Choice("sslNegotiation"),
		"channel_binding": p.Choice("channelBinding"), "target_session_attrs": sessionAttributes[target],
		"search_path": p.Text("currentSchema"), "options": p.Text("options"),
		"require_auth": option.ReadParsed(p, "requireAuth", "a list of "+strings.Join(authMethods, ", ")+
			", each with ! before it or none", parseAuthMethods),
	})
	if p.Choice("sslmode") == "verify-ca" && p.Choice("sslfactory") != javaFactory && !p.IsSet("sslrootcert") {
		p.All.Warnf("without '%s' or the file ~/.postgresql/root.crt, verify-ca trusts any public CA, and therefore "+
			"also checks the host's name: set it, or use verify-full", p.Name("sslrootcert"))
	}
	for _, found := range fixedSettings().FindAllStringSubmatch(p.Text("options"), -1) {
		p.All.Warnf("the setting %s in '%s' has no effect: the connector sets it itself", found[1], p.Name("options"))
	}
	connect, login := p.Integer("connectTimeout"), int64(math.Ceil(p.Number("loginTimeout")))
	if seconds := min(cmp.Or(connect, login), cmp.Or(login, connect)); seconds > 0 {
		d.settings["connect_timeout"] = strconv.FormatInt(seconds, 10)
	}
}

func sslMode(p *option.Values) string {
	mode, wanted, factory := p.Choice("sslmode"), p.Choice("ssl") == "true", p.Choice("sslfactory")
	switch {
	case mode == "" && wanted && factory == nonValidatingFactory:
		return "require"
	case mode == "" && wanted:
		return "verify-full"
	case factory == javaFactory && mode != "disable" && mode != "verify-full":
		return "verify-ca"
	default:
		return mode
	}
}

var authMethods = []string{"password", "md5", "gss", "sspi", "scram-sha-256", "none"}

func parseAuthMethods(text string) (string, bool) {
	methods := option.SplitList(text, ",")
	for _, method := range methods {
		name, negated := strings.CutPrefix(method, "!")
		if !slices.Contains(authMethods, name) || negated != strings.HasPrefix(text, "!") {
			return "", false
		}
	}
	return strings.Join(methods, ","), len(methods) > 0
}
