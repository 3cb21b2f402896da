package kafkatable

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/flink-go/flink-go/api/job"
	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/sql/connect"
	"github.com/flink-go/flink-go/internal/sql/connect/connecttest"
	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/fileaccess"
	"github.com/flink-go/flink-go/internal/testkit/awstest"
)

// guarded is a broker whose logins a function judges. That returns who has logged in, or "".
type guarded struct {
	address string
	mu      sync.Mutex
	logins  []string
}

// throttled is the verdict on a login that Amazon MSK would refuse for coming too soon.
const throttled = "throttled"

func guard(t *testing.T, mechanism string, judge func(first []byte) string, consent string) *guarded {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	g := &guarded{address: fake.ListenAddrs()[0]}
	fake.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		switch r := request.(type) {
		case *kmsg.SASLHandshakeRequest:
			return r.ResponseKind(), nil, r.Mechanism == mechanism
		case *kmsg.SASLAuthenticateRequest:
			response, who := r.ResponseKind().(*kmsg.SASLAuthenticateResponse), judge(r.SASLAuthBytes)
			if response.SASLAuthBytes = []byte(consent); who == "" {
				response.ErrorCode = kerr.SaslAuthenticationFailed.Code
			} else if who == throttled {
				response.ErrorCode, response.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new("[1]: Too many connects")
			}
			g.mu.Lock()
			defer g.mu.Unlock()
			g.logins = append(g.logins, who)
			return response, nil, true
		}
		return nil, nil, false
	})
	return g
}

func (g *guarded) table(properties ...string) *connect.Table {
	options := strings.Fields("connector=kafka topic=t format=raw scan.startup.mode=earliest-offset " +
		"scan.bounded.mode=latest-offset properties.security.protocol=SASL_PLAINTEXT")
	for _, p := range append(properties, "bootstrap.servers="+g.address) {
		options = append(options, "properties."+p)
	}
	return connecttest.Table(connecttest.IDAndName[1:], options...)
}

// read reads the topic, and returns the distinct logins or the error.
func (g *guarded) read(t *testing.T, properties ...string) string {
	t.Helper()
	src, err := connect.OpenSource(g.table(properties...), []int{0})
	if err == nil {
		_, err = job.Execute(t.Context(), "test", func(env *stream.Env) {
			env.Parallelism(1).RestartStrategy(stream.NoRestart())
			stream.To(stream.From(env, src.Source), func(*stream.RuntimeContext) (stream.Writer[vector.Batch], error) {
				return connecttest.Collector{Add: func(*vector.Batch) {}}, nil
			})
		})
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	logins := slices.Compact(slices.Sorted(slices.Values(g.logins)))
	if g.logins = nil; err == nil {
		return "[" + strings.Join(logins, ", ") + "]"
	}
	if strings.Contains(err.Error(), "hunter2") || strings.Contains(err.Error(), "secret-of") {
		t.Errorf("%v shows a secret", err)
	}
	return err.Error()
}

func TestOAuthProperties(t *testing.T) {
	g := guard(t, "OAUTHBEARER", func(first []byte) string {
		return strings.Join(strings.Fields(strings.ReplaceAll(string(first), "\x01", " "))[2:], " ")
	}, "")
	endpoint := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		if r.PostFormValue("grant_type") != "client_credentials" || !strings.HasPrefix(secret, "hunter2") {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, `{"access_token": "%s|%s|%s", "expires_in": "3600"}`, id, secret[min(7, len(secret)):],
			r.PostFormValue("scope")+r.PostFormValue("audience"))
	}))
	defer endpoint.Close()
	dir := t.TempDir()
	for name, content := range map[string][]byte{
		"token": []byte("mounted\n"),
		"ca":    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: endpoint.Certificate().Raw}),
	} {
		if err := os.WriteFile(dir+"/"+name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("TEST_SECRET", "hunter2+")
	t.Setenv("TEST_ID", "app")
	const own, at = "sasl.oauthbearer.client.credentials.client.", "sasl.oauthbearer.token.endpoint.url="
	module := "sasl.jaas.config=OAuthBearerLoginModule required "
	address, trusting := at+endpoint.URL, module+`ssl.truststore.location="`+dir+`/ca" `
	for _, c := range []struct {
		want       string
		properties []string
	}{
		{"[app|+|read logicalCluster=c1]", []string{
			address,
			trusting + `clientId='app' clientSecret="${env:TEST_SECRET}" scope=read extension_logicalCluster="c1";`,
		}},
		{"[app|%2B|write]", []string{
			address, trusting + "clientId=other;", own + "id=${env:TEST_ID}", own + "secret=hunter2+",
			"sasl.oauthbearer.scope=write", "sasl.oauthbearer.header.urlencode=true",
		}},
		{"[app|+|readkafka pool=p]", []string{
			module + `oauth.client.id=app oauth.client.secret="${env:TEST_SECRET}" oauth.scope=read oauth.audience=kafka
				oauth.token.endpoint.uri="` + endpoint.URL + `" oauth.ssl.truststore.location="` + dir + `/ca"
				oauth.sasl.extension.pool=p oauth.access.token.is.jwt=false;`,
		}},
		{"[mounted]", []string{module + `oauth.access.token.location="` + dir + `/token";`}},
		{"oauth.password.grant.username in", []string{
			address, trusting + "oauth.client.id=app oauth.client.secret=hunter2 oauth.password.grant.username=bob;",
		}},
		{"or set '" + urlEncodeKey + "'", []string{address, trusting + `clientId=app clientSecret="%hunter2";`}},
		{"[mounted pool=p]", []string{at + "file://" + dir + "/token", module + "extension_pool=p;"}},
		{"status 401 \"\": check '" + tokenURLKey + "', clientId, clientSecret and scope", []string{
			address, trusting + `clientId=app clientSecret="wrong-hunter2";`,
		}},
		{"not trusted: check ssl.truststore.location in", []string{address, module + "clientId=a clientSecret=hunter2;"}},
		{"needs '" + tokenURLKey, []string{module + "clientId=a clientSecret=hunter2;"}},
		{"is no URL", []string{at + "bob:hunter2@host"}},
		{`needs clientId="..."`, []string{address, module + "clientSecret=hunter2;"}},
		{"masked for display", []string{at + conf.Masked, "sasl.jaas.config=" + conf.Masked}},
	} {
		if got := g.read(t, append(c.properties, "sasl.mechanism=OAUTHBEARER")...); !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s, want %s", c.properties, got, c.want)
		}
	}
}

// signer verifies a login as AWS documents it for a presigned request, and returns its access key and region.
func signer(first []byte) string {
	var f map[string]string
	if json.Unmarshal(first, &f) != nil || f["version"] != "2020_10_22" || f["action"] != "kafka-cluster:Connect" ||
		f["host"] != "127.0.0.1" || f["x-amz-expires"] != "900" || f["user-agent"] == "" {
		return ""
	}
	var query []string
	for name := range strings.FieldsSeq(`Action X-Amz-Algorithm X-Amz-Credential X-Amz-Date X-Amz-Expires
		X-Amz-Security-Token X-Amz-SignedHeaders`) {
		if value, ok := f[strings.ToLower(name)]; ok {
			query = append(query, name+"="+url.QueryEscape(value))
		}
	}
	key, scope, _ := strings.Cut(f["x-amz-credential"], "/")
	request := fmt.Sprintf("GET\n/\n%s\nhost:%s\n\nhost\n%x", strings.Join(query, "&"), f["host"], sha256.Sum256(nil))
	signed := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", f["x-amz-date"], scope, sha256.Sum256([]byte(request)))
	region, sum := strings.Split(scope, "/")[1], []byte("AWS4"+awstest.Secret(key))
	for _, part := range []string{f["x-amz-date"][:8], region, "kafka-cluster", "aws4_request", signed} {
		h := hmac.New(sha256.New, sum)
		h.Write([]byte(part))
		sum = h.Sum(nil)
	}
	if fmt.Sprintf("%x", sum) != f["x-amz-signature"] ||
		strings.HasPrefix(key, "ROLE") && f["x-amz-security-token"] != "token/of+"+key+"=" {
		return ""
	}
	return key + " " + region
}

func TestIAMProperties(t *testing.T) {
	g := guard(t, "AWS_MSK_IAM", signer, `{"version":"2020_10_22","request-id":"1"}`)
	t.Cleanup(func() { _ = fileaccess.Enforce() })
	t.Setenv("TEST_SECRET", awstest.Secret("OWN"))
	const (
		module = "software.amazon.msk.auth.iam.IAMLoginModule required "
		here   = module + `awsRegion="eu-west-1" `
		keys   = `awsRoleAccessKeyId="OWN" awsRoleSecretAccessKey="${env:TEST_SECRET}" `
		arn    = "arn:aws:iam::111122223333:role/r"
		role   = `awsRoleArn="` + arn + `" `
	)
	for _, c := range []struct {
		allowed          bool
		region           string
		life             time.Duration
		jaas, want, call string
	}{
		{true, "", 0, here + ";", "[MACHINE eu-west-1]", ""},
		{true, "us-east-2", 0, module + ";", "[MACHINE us-east-2]", ""},
		{true, "", 0, module + ";", "names no region: set awsRegion", ""},
		{true, "", 0, module + role + ";", "names no region: set awsRegion", ""},
		{true, "", time.Hour, here + role + ";", "[ROLE1 eu-west-1]", "MACHINE " + arn + " flink-go"},
		{true, "", time.Minute, here + role + ";", "ROLE2 eu-west-1", "MACHINE " + arn + " flink-go"},
		{
			true, "us-east-2", time.Hour, module + role + `awsStsRegion="us-west-2";`, "[ROLE1 us-east-2]",
			"MACHINE " + arn + " flink-go",
		},
		{false, "", 0, here + ";", "security.sql-cloud-role", ""},
		{false, "", 0, here + role + ";", "security.sql-cloud-role", ""},
		{false, "", 0, here + `awsRoleAccessKeyId=K awsRoleSecretAccessKey="${env:AWS_SECRET}";`, "private", ""},
		{false, "", 0, here + keys + ";", "[OWN eu-west-1]", ""},
		{
			false, "", time.Hour, here + keys + role + "awsRoleSessionName=etl awsRoleExternalId=x;", "[ROLE1 eu-west-1]",
			"OWN " + arn + " etl x",
		},
		{true, "", 0, here + "awsRoleAccessKeyId=OWN awsRoleSecretAccessKey=hunter2;", "authentication failed", ""},
		{true, "", 0, here + "awsRoleSecretAccessKey=hunter2;", "needs both", ""},
		{true, "", 0, here + "awsProfileName=admin;", "awsProfileName", ""},
		{true, "us-east-2", 0, "${env:JAAS}", "IAMLoginModule", ""},
		{true, "us-east-2", 0, conf.Masked, "masked for display", ""},
	} {
		sts := awstest.Isolate(t, c.life)
		t.Setenv("AWS_REGION", c.region)
		if err := fileaccess.Enforce(fileaccess.Policy{CloudRole: c.allowed, Variables: []string{"AWS_*"}}); err != nil {
			t.Fatal(err)
		}
		got := g.read(t, "sasl.mechanism=AWS_MSK_IAM", "sasl.jaas.config="+c.jaas)
		if calls := strings.Join(slices.Compact(sts.Calls()), ", "); !strings.Contains(got, c.want) || calls != c.call {
			t.Errorf("%+v: got %s after %q", c, got, calls)
		}
	}
}

func TestThrottledLoginsAreRepeated(t *testing.T) {
	var logins atomic.Int64
	g := guard(t, "PLAIN", func([]byte) string { return []string{"app", throttled}[logins.Add(1)%2] }, "")
	login := []string{"sasl.mechanism=PLAIN", `sasl.jaas.config=PlainLoginModule required username="app" password="p";`}
	got := g.read(t, login...)
	if got != "[app, throttled]" {
		t.Errorf("got %s", got)
	}
}
