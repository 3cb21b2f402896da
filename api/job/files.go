package job

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/flink-go/flink-go/internal/control/shipped"
)

// maxSideFiles bounds the side files of a job in bytes. They are part of the job graph, which the registry stores.
const maxSideFiles = 1 << 20

// ReadFile reads a small side file, such as rules or a lookup table, and ships it with the job. In a worker it returns
// the content that the client read under the same name, so the file need not exist on the cluster.
//
// Call it in build or before Main: a worker can read only those files. The side files of a job may total
// 1 MiB, in embedded mode too.
func ReadFile(name string) ([]byte, error) {
	content, err := sideFiles.read(filepath.Clean(name))
	if err != nil {
		return nil, fmt.Errorf("job.ReadFile: %w", err)
	}
	return slices.Clone(content), nil
}

// sideFiles belong to the process, because ReadFile may be called before Execute.
var sideFiles fileSet

type fileSet struct {
	mu      sync.Mutex
	content map[string][]byte
	shipped bool // content came from the client, and the local disk is not read
}

// load takes the files that were shipped to this process, if there are any. The caller holds the lock.
func (s *fileSet) load() error {
	if s.content != nil {
		return nil
	}
	files, err := shipped.Files()
	if err != nil {
		return err
	}
	s.content, s.shipped = map[string][]byte{}, files != nil || os.Getenv(EnvRole) == "worker"
	maps.Copy(s.content, files)
	return nil
}

// lookUp returns a side file that is not on a disk: a client gets it from fetch. It is empty if there is none.
func (s *fileSet) lookUp(name string, fetch func() ([]byte, error)) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil || s.shipped {
		return s.content[name], err
	}
	content, err := fetch()
	if len(content) > 0 {
		s.content[name] = content
	}
	return content, err
}

// once implements plan.Plan.Once. Unlike lookUp, it also keeps an empty result.
func (s *fileSet) once(key string, work func() (string, error)) (string, error) {
	const present = "="
	name := fmt.Sprintf("once:%x", sha256.Sum256([]byte(key)))
	content, err := s.lookUp(name, func() ([]byte, error) {
		if content := s.content[name]; content != nil {
			return content, nil
		}
		result, err := work()
		if err != nil {
			return nil, err
		}
		return []byte(present + result), nil
	})
	if err == nil && content == nil {
		err = fmt.Errorf("the client has not asked for %s: build must do the same in each process", key)
	}
	return strings.TrimPrefix(string(content), present), err
}

func (s *fileSet) read(name string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return nil, err
	}
	if s.shipped {
		if content, ok := s.content[name]; ok {
			return content, nil
		}
		return nil, fmt.Errorf("%s was not shipped with the job: the client must read it in build: %w",
			name, os.ErrNotExist)
	}
	room := int64(maxSideFiles + len(s.content[name]))
	for _, content := range s.content {
		room -= int64(len(content))
	}
	content, err := readAtMost(name, room+1)
	if err != nil {
		return nil, err
	}
	if int64(len(content)) > room {
		return nil, fmt.Errorf("with %s the side files exceed %d MiB: use go:embed or shared storage for large files",
			name, maxSideFiles>>20)
	}
	s.content[name] = content
	return content, nil
}

func readAtMost(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit))
}

// all returns the files and models that were read so far.
func (s *fileSet) all() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return shipped.WithModels(maps.Clone(s.content))
}

// forget gives the next embedded job of this process a limit of its own.
func (s *fileSet) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.content = nil
}
