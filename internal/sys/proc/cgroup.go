package proc

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"
)

const cgroupRoot = "/sys/fs/cgroup"

// Cgroup is a directory in which this process's memory cgroup may be.
type Cgroup struct {
	Dir string
	V2  bool
}

// MemoryCgroups returns the possible directories of this process's memory cgroup.
func MemoryCgroups() []Cgroup { return memoryCgroups(os.DirFS("/")) }

// CgroupMemory returns the lowest memory limit of this process's cgroup and its parents, in bytes. Without a limit, it
// is more than any machine has.
func CgroupMemory() int64 { return cgroupMemory(os.DirFS("/")) }

func memoryCgroups(root fs.FS) (list []Cgroup) {
	table, _ := fs.ReadFile(root, "proc/self/cgroup") // Only Linux has it.
	for line := range strings.Lines(string(table)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(parts) != 3:
		case parts[0] == "0" && parts[1] == "":
			list = append(list, Cgroup{Dir: path.Join(cgroupRoot, parts[2]), V2: true})
		case strings.Contains(","+parts[1]+",", ",memory,"):
			// A container may see its own group as the root.
			top := path.Join(cgroupRoot, "memory")
			list = append(list, Cgroup{Dir: path.Join(top, parts[2])}, Cgroup{Dir: top})
		}
	}
	return list
}

func cgroupMemory(root fs.FS) int64 {
	lowest := int64(math.MaxInt64)
	for _, group := range memoryCgroups(root) {
		file := "memory.limit_in_bytes"
		if group.V2 {
			file = "memory.max"
		}
		for dir := group.Dir; strings.HasPrefix(dir, cgroupRoot); dir = path.Dir(dir) {
			text, _ := fs.ReadFile(root, path.Join(".", dir, file)) // A group without the file has no limit.
			if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && limit > 0 {
				lowest = min(lowest, limit)
			}
		}
	}
	return lowest
}
