//go:build !linux

package main

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

func renamedAt(fs.FileInfo) (time.Time, bool) { return time.Time{}, false }

func dropFromPageCache(*os.File) error { return errors.New("this benchmark needs Linux") }
