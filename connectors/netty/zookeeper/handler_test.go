package zookeeper

import (
	"errors"
	"fmt"
	"testing"
)

func TestParseQuorum(t *testing.T) {
	for quorum, want := range map[string]string{
		"a":                        "[a:2181] /",
		"a:1, b:2/flink/prod/":     "[a:1 b:2] /flink/prod",
		"[::1],[::1]:7,/x":         "[[::1]:2181 [::1]:7] /x",
		"a:1/x,b:2/x":              "refused",
		"a:port":                   "refused",
		"a:70000":                  "refused",
		"/flink":                   "refused",
		"zookeeper://a:2181/flink": "refused",
	} {
		servers, chroot, err := parseQuorum(quorum)
		got := fmt.Sprint(servers, " ", chroot)
		if err != nil {
			got = "refused"
		}
		if got != want {
			t.Errorf("%s: %s (%v), want %s", quorum, got, err, want)
		}
	}
}

func TestServerListKeepsNamesAndPausesAfterEachRound(t *testing.T) {
	var l serverList
	if err := l.Init([]string{"a:1", "b:1"}); err != nil {
		t.Fatal(err)
	}
	var got string
	for i := range 6 {
		if i == 4 {
			l.Connected()
		}
		server, pause := l.Next()
		got += fmt.Sprintf("%s %t, ", server, pause)
	}
	if want := "a:1 false, b:1 false, a:1 true, b:1 false, a:1 false, b:1 false, "; got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestDigestRefusesAServerWithoutThePassword(t *testing.T) {
	replies := []string{`realm="zk-sasl-md5",nonce="abc",charset=utf-8`, "rspauth=0123"}
	err := digestMD5("user", "secret", func([]byte) ([]byte, error) {
		reply := replies[0]
		replies = replies[1:]
		return []byte(reply), nil
	})
	if !errors.Is(err, errRejected) || len(replies) != 0 {
		t.Errorf("got %v with %d replies left", err, len(replies))
	}
}
