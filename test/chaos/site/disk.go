package site

import (
	"fmt"
	"os"
	"path/filepath"
)

const diskSize = "1G"

// Disk is an ext4 file system on a loop device, whose image is in memory.
type Disk struct {
	dir               string
	image, mountPoint string             // relative to dir
	shell             func(string) error // runs a script where the disk is mounted
}

func (d Disk) format() error {
	return shell(d.dir, fmt.Sprintf("truncate -s %s %s; mkfs.ext4 -q -m 0 -i 8192 %[2]s", diskSize, d.image))
}

// The options keep ext4 from making durable what a program has forgotten to sync.
func (d Disk) mount() error {
	return d.shell(fmt.Sprintf("mount -o loop,discard,noinit_itable,noauto_da_alloc,commit=600 %s %s",
		d.image, d.mountPoint))
}

// dropUnsynced replaces the image with a copy, which lacks what is only in the page cache of the mounted file system.
func (d Disk) dropUnsynced() error {
	image := filepath.Join(d.dir, d.image)
	for {
		before, err := os.Stat(image)
		if err != nil {
			return err
		}
		if err := shell(d.dir, fmt.Sprintf("cp %s %[1]s.copy", d.image)); err != nil {
			return err
		}
		after, err := os.Stat(image)
		if err != nil {
			return err
		}
		// If the kernel has written meanwhile, the copy shows a state that the disk never had.
		if after.ModTime().Equal(before.ModTime()) {
			return os.Rename(image+".copy", image)
		}
	}
}

// Fill takes all free space.
func (d Disk) Fill() error {
	return d.shell(fmt.Sprintf(`cd %s; fallocate -l %s ballast 2>&1 | grep 'No space'
		head -c 64M /dev/zero >>ballast || true`, d.mountPoint, diskSize))
}

// Free undoes Fill, so that a power cut does not bring the ballast back.
func (d Disk) Free() error { return d.shell("cd " + d.mountPoint + "; rm -f ballast; sync .") }
