package arch

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestPackagesForUsersHaveAnExample(t *testing.T) {
	forUsers := regexp.MustCompile(`^(api/.+|connectors/.+|formats(/.+)?|core|graph/codec)$`)
	exempt := map[string]bool{
		// It exports nothing.
		"api/table/protobuf": true,
		// Their functions need a *testing.T, which an example does not have.
		"connectors/connectortest": true, "connectors/netty/registertest": true,
	}
	has := map[string]bool{}
	eachGoFile(t, func(file, pkg string) {
		if !forUsers.MatchString(pkg) || strings.Contains(pkg, "/internal") || exempt[pkg] || has[pkg] {
			return
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		has[pkg] = strings.HasSuffix(file, "_test.go") && strings.Contains(string(text), "\nfunc Example")
	})
	for pkg, ok := range has {
		if !ok {
			t.Errorf("package %s has no example", pkg)
		}
	}
}
