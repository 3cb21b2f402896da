package web

import "testing"

func TestCheckpointInAnotherDirectoryIsFoundInAnySpelling(t *testing.T) {
	for _, c := range []struct {
		snapshot, dir string
		want          bool
	}{
		{"", "/ck", false},
		{"/saves/savepoint-1", "/ck", false},
		{"file:///srv/a%20b/job/chk-1", "a b/", false},
		{"/srv/ck/job/chk-1/_metadata", "file:/srv/./ck", false},
		{"s3://bucket/ck/job/chk-1?region=x", "s3://bucket/ck/?region=x", false},
		{"/srv/ck2/job/chk-1", "ck", true},
		{"s3://other/ck/job/chk-1", "s3://bucket/ck", true},
	} {
		if isCheckpointElsewhere(c.snapshot, c.dir, "/srv") != c.want {
			t.Errorf("%+v", c)
		}
	}
}
