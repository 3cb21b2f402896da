package bucket

import (
	"testing"

	"gocloud.dev/blob/memblob"
)

// A commit that failed between copy and delete is repeated. A job that watches the directory may be reading the file.
func TestPublishAgainDoesNotRewriteTheFile(t *testing.T) {
	ctx, s := t.Context(), &store{bucket: memblob.OpenBucket(nil)}
	defer s.bucket.Close()
	for name, content := range map[string]string{"pending": "second copy", "part": "first copy"} {
		if err := s.bucket.WriteAll(ctx, s.key(name), []byte(content), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Publish(ctx, "pending", "part"); err != nil {
		t.Fatal(err)
	}
	if got, err := s.bucket.ReadAll(ctx, s.key("part")); err != nil || string(got) != "first copy" {
		t.Errorf("the published file has %q, %v", got, err)
	}
	if left, err := s.bucket.Exists(ctx, s.key("pending")); left || err != nil {
		t.Errorf("the pending file is left: %t, %v", left, err)
	}
}
