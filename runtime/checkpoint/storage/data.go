package storage

import (
	"context"
	"fmt"
	"net/url"
	"time"
)

// DataStore is a Store that can also hold the input and output files of jobs. Its names need not be valid by ValidName.
type DataStore interface {
	Store
	// Stat describes a file or folder. If there is none the error wraps fs.ErrNotExist.
	Stat(ctx context.Context, name string) (FileInfo, error)
	// ReadDir lists the files and folders in dir whose names begin with prefix.
	ReadDir(ctx context.Context, dir, prefix string) ([]FileInfo, error)
	// MkdirAll makes a folder that other users can read, if the storage has folders.
	MkdirAll(ctx context.Context, dir string) error
	// Publish moves a file to a name in an existing folder and lets other users read it. The file appears there whole,
	// and its name must be unique. After an error it may have both names; calling Publish again completes the move.
	Publish(ctx context.Context, from, to string) error
}

// FileInfo is an Entry with its modification time.
type FileInfo struct {
	Entry
	Modified time.Time
}

// OpenData returns the whole bucket or file system that a URL is in, and the URL in its canonical form.
func (r *Registry) OpenData(ctx context.Context, location string) (DataStore, *url.URL, error) {
	u, err := r.parse(location)
	if err != nil {
		return nil, nil, err
	}
	top := *u
	top.Path = "/"
	folder, err := r.open(ctx, &top)
	if err != nil {
		return nil, nil, err
	}
	store, ok := folder.store.(DataStore)
	if !ok {
		return nil, nil, invalid(location, fmt.Errorf("storage of scheme %q holds checkpoints only", u.Scheme))
	}
	return store, u, nil
}

type registryKey struct{}

// WithRegistry returns a context that carries r. It is how connectors get the storage that their program has linked.
func WithRegistry(ctx context.Context, r *Registry) context.Context {
	return context.WithValue(ctx, registryKey{}, r)
}

// RegistryOf returns the registry of WithRegistry, or nil, which opens local files only.
func RegistryOf(ctx context.Context) *Registry {
	r, _ := ctx.Value(registryKey{}).(*Registry)
	return r
}
