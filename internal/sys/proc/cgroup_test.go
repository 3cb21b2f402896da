package proc

import (
	"math"
	"testing"
	"testing/fstest"
)

func TestCgroupMemoryIsTheLowestLimit(t *testing.T) {
	for _, c := range []struct {
		name, table string
		limits      map[string]string
		want        int64
	}{
		{"no cgroups", "", nil, math.MaxInt64},
		{"no limit", "0::/\n", map[string]string{"memory.max": "max"}, math.MaxInt64},
		{"a container", "0::/\n", map[string]string{"memory.max": "100"}, 100},
		{"a parent", "0::/a/b\n", map[string]string{"a/b/memory.max": "300", "a/memory.max": "200"}, 200},
		{"a sibling", "0::/a\n", map[string]string{"a/memory.max": "300", "b/memory.max": "200"}, 300},
		{"version 1", "3:cpu:/\n2:memory:/docker/a\n", map[string]string{"memory/memory.limit_in_bytes": "400"}, 400},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.table)}}
		for file, limit := range c.limits {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(limit + "\n")}
		}
		if got := cgroupMemory(root); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}
