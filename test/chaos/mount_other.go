//go:build !linux

package main

import "errors"

func ownFileSystem(string) error { return errors.ErrUnsupported }

func unmount(string) error { return errors.ErrUnsupported }
