package worker

import "golang.org/x/sys/unix"

// preferHugePages asks for transparent huge pages, which are quicker to map, to look up and to release.
func preferHugePages(pages []byte) {
	_ = unix.Madvise(pages, unix.MADV_HUGEPAGE) // only advice, which a kernel may refuse
}
