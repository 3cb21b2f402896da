package yarn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/transport/hadoop"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// Names in a staging folder. Each role also has an archive.
const (
	binaryName     = "flink-go"
	clientName     = "client.json"
	containersName = "containers"
	recoveryName   = "ha"
)

// staging is the HDFS folder of one application. Only its user can read it.
type staging struct {
	*storage.Folder
	site *site
	at   *url.URL
}

// stagingRoot returns the folder that holds a user's staging folders.
func (s *site) stagingRoot(c *conf.Config, user string) (*url.URL, error) {
	u, err := s.location(cmp.Or(conf.YarnStagingDirectory.Get(c), path.Join("/user", user, ".flink")))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", conf.YarnStagingDirectory.Key, err)
	}
	return u, nil
}

// location completes a path or URL in HDFS, so that NodeManagers can download from it.
func (s *site) location(text string) (u *url.URL, err error) {
	u = (&url.URL{Scheme: "hdfs", Path: text})
	if !strings.HasPrefix(text, "/") {
		u, err = url.Parse(text)
	}
	if err != nil || u.Scheme != "hdfs" || !path.IsAbs(u.Path) || strings.Contains(u.Host, ",") {
		return nil, fmt.Errorf("%q is not /path, hdfs://namenode:port/path or hdfs://nameservice/path", text)
	}
	u.Host, err = s.conf.FileSystem(u.Host)
	return u, err
}

func (s *site) staging(ctx context.Context, root *url.URL, id applicationID) (*staging, error) {
	at := root.JoinPath(id.String()) //nolint:gosec // An ID has only a prefix and numbers.
	folder, err := s.storage.Open(ctx, at.String())
	return &staging{folder, s, at}, err
}

func (s *staging) upload(ctx context.Context, name string, content io.Reader) error {
	w, err := s.Create(ctx, name)
	if err != nil {
		return err
	}
	if _, err := io.CopyBuffer(w, struct{ io.Reader }{content}, make([]byte, 1<<20)); err != nil {
		return errors.Join(err, w.Abort())
	}
	return w.Commit()
}

func (s *staging) read(ctx context.Context, name string) ([]byte, error) {
	r, err := s.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
}

// remove deletes the folder with its content in one step, which the storage interface cannot.
func (s *staging) remove(ctx context.Context) (err error) {
	nameNode := hadoop.Client{Protocol: hadoop.NameNodeProtocol}
	defer nameNode.Close()
	if nameNode.Addresses, err = s.site.conf.NameNodes(s.at.Host); err == nil {
		nameNode.Credentials, err = hadoop.NameNodeCredentials(ctx, s.site.conf, &s.site.login, s.at.Host)
	}
	if err == nil {
		_, err = nameNode.Call(ctx, "delete", message{}.WithText(1, s.at.Path).WithInt(2, 1))
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", s.at, err)
	}
	return nil
}

// Values of LocalResourceTypeProto and LocalResourceVisibilityProto.
const (
	archiveResource = 1
	fileResource    = 2

	cachedForUser        = 2
	cachedForApplication = 3
)

// localResources returns the part of a ContainerLaunchContextProto that has YARN download the files of a role.
func (s *staging) localResources(ctx context.Context, c *conf.Config, r role) (launch message, err error) {
	binary, cached := s.at.JoinPath(binaryName), int64(cachedForApplication)
	if provided := conf.YarnBinary.Get(c); inHDFS(provided) {
		if binary, err = s.site.location(provided); err != nil {
			return nil, fmt.Errorf("%s: %w", conf.YarnBinary.Key, err)
		}
		cached = cachedForUser
	}
	program, err := s.site.localResource(ctx, binary)
	if err != nil {
		return nil, err
	}
	archive, err := s.site.localResource(ctx, s.at.JoinPath(r.archiveName())) //nolint:gosec // The name is ours.
	if err != nil {
		return nil, err
	}
	program = program.WithInt(4, fileResource).WithInt(5, cached)
	archive = archive.WithInt(4, archiveResource).WithInt(5, cachedForApplication)
	return launch.With(1, message{}.WithText(1, binaryName).With(2, program)).
		With(1, message{}.WithText(1, archiveLink).With(2, archive)), nil
}

func inHDFS(location string) bool { return strings.HasPrefix(location, "hdfs:/") }

// localResource returns the URL, size and modification time of a file, which a NodeManager checks.
func (s *site) localResource(ctx context.Context, file *url.URL) (message, error) {
	store, _, err := s.storage.OpenData(ctx, file.String())
	if err != nil {
		return nil, err
	}
	info, err := store.Stat(ctx, strings.TrimPrefix(file.Path, "/"))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	port, err := strconv.ParseInt(file.Port(), 10, 32)
	if err != nil {
		port = -1 // none, as with a nameservice
	}
	at := message{}.WithText(1, file.Scheme).WithText(2, file.Hostname()).WithInt(3, port).WithText(4, file.Path)
	return message{}.With(1, at).WithInt(2, info.Size).WithInt(3, info.Modified.UnixMilli()), nil
}
