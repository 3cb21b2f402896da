package web

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/client/serviceclient"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
	"github.com/flink-go/flink-go/scheduler"
)

const (
	// viewWait is how long a read waits for a job that is not available, before it answers 503.
	viewWait = 3 * time.Second
	// maxViewBytes limits the rows of a view that the JobManager holds for one answer.
	maxViewBytes = 32 << 20
)

// serviceEntries returns the values of the registry's topic entries that begin with a prefix, by the rest of their name.
func (s *Server) serviceEntries(ctx context.Context, prefix string) (map[string][]byte, error) {
	if s.cfg.Registry == nil {
		return nil, noRegistry()
	}
	below := registry.TopicKey(conf.NettyConnectorTopicStorage.Get(s.cfg.Conf)).GetName() + "/" + prefix
	entries, _, err := s.cfg.Registry.Read(ctx,
		&pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_TOPIC, Below: below})
	values := map[string][]byte{}
	for _, e := range entries {
		values[strings.TrimPrefix(e.GetKey().GetName(), below)] = e.GetValue()
	}
	return values, err
}

// listedService is a view or an input in GET /services.
type listedService struct {
	Name string `json:"name"`
	servicewire.Owner
}

// servicesOf lists the views or the inputs, sorted by name.
func (s *Server) servicesOf(ctx context.Context, kind servicewire.Kind) ([]listedService, error) {
	all := []listedService{}
	if s.cfg.Embedded != nil {
		jobs, err := s.summaries(ctx)
		if err != nil || len(jobs) == 0 {
			return all, err
		}
		for _, name := range s.cfg.Embedded.Names() {
			if name.Kind == kind {
				all = append(all, listedService{name.Text, servicewire.Owner{Job: jobs[0].ID, JobName: jobs[0].Name}})
			}
		}
	} else {
		entries, err := s.serviceEntries(ctx, servicewire.Name{Kind: kind}.Entry())
		if err != nil {
			return nil, err
		}
		for name, value := range entries {
			if strings.Contains(name, "/") { // This is the entry of a subtask.
				continue
			}
			listed := listedService{Name: name}
			if err := json.Unmarshal(value, &listed.Owner); err != nil {
				return nil, core.E("read the owner of "+string(kind), core.Internal, name, err)
			}
			all = append(all, listed)
		}
	}
	slices.SortFunc(all, func(a, b listedService) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

func (s *Server) listServices(ctx context.Context, _ *query) (any, error) {
	inputs, err := s.servicesOf(ctx, servicewire.Input)
	if err != nil {
		return nil, err
	}
	views, err := s.servicesOf(ctx, servicewire.View)
	return map[string][]listedService{"inputs": inputs, "views": views}, err
}

func (s *Server) listViews(ctx context.Context, _ *query) (any, error) {
	views, err := s.servicesOf(ctx, servicewire.View)
	names := []string{}
	for _, v := range views {
		names = append(names, v.Name)
	}
	return rest.Views{Views: names}, err
}

// locate finds a view or an input. Its tasks register it, so it counts as absent only if all tasks were running before.
func (s *Server) locate(ctx context.Context, name servicewire.Name) (*servicewire.Location, error) {
	if l, err := s.registeredService(ctx, name); !errors.Is(err, servicewire.NotFound) {
		return l, err
	}
	jobs, err := s.summaries(ctx)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(jobs, isStarting) {
		return nil, servicewire.Unavailable.Because("no running task has that name, but a job is still starting")
	}
	return s.registeredService(ctx, name)
}

func isStarting(j scheduler.JobSummary) bool {
	starting := j.Status != core.JobRunning
	for state, n := range j.Tasks {
		starting = starting || n > 0 && state != core.ExecutionRunning && state != core.ExecutionFinished
	}
	return starting && !j.Status.Terminal()
}

func (s *Server) registeredService(ctx context.Context, name servicewire.Name) (*servicewire.Location, error) {
	if s.cfg.Embedded != nil {
		return s.cfg.Embedded.Locate(ctx, name)
	}
	entries, err := s.serviceEntries(ctx, name.Entry()+"/")
	if err != nil {
		return nil, err
	} else if len(entries) == 0 {
		return nil, servicewire.NotFound.Because("no job of this cluster has that name for one of its %ss: start "+
			"the job, or use the new name if the job has renamed it", name.Kind)
	}
	subtasks := map[int]*servicewire.Registration{}
	for index, value := range entries {
		i, err := strconv.Atoi(index)
		subtasks[i] = new(servicewire.Registration)
		if err := cmp.Or(err, json.Unmarshal(value, subtasks[i])); err != nil {
			return nil, core.E("read the registration of", core.Internal, name.String(), err)
		}
	}
	return servicewire.Locate(subtasks, s.now())
}

// serviceLocation tells package service how to reach the tasks of a view or an input.
func (s *Server) serviceLocation(kind servicewire.Kind) handler {
	return func(ctx context.Context, q *query) (any, error) {
		name := servicewire.Name{Kind: kind, Text: q.params[string(kind)]}
		if err := name.Check(); err != nil {
			return nil, serviceError(err)
		}
		if s.cfg.Embedded != nil && !s.cfg.Embedded.Listens {
			return nil, invalid("this embedded job opens no ports: set rest.port for it, or use its job.Running.Client")
		}
		l, err := s.locate(ctx, name)
		f, failed := errors.AsType[*servicewire.Failure](err)
		if failed { // The client turns the status back into the code.
			return nil, status(serviceStatus(f.Code), "%s", f.Text)
		}
		return l, err
	}
}

// readView answers with the row of one key, or with all rows. A key without a value has no row.
func (s *Server) readView(ctx context.Context, q *query) (any, error) {
	after, err := servicewire.ParseToken(q.values.Get("after"))
	if err != nil {
		return nil, serviceError(err)
	}
	if len(q.values["key"]) > 1 || len(q.values["after"]) > 1 {
		return nil, invalid("Query parameters key and after may be given only once: send a request for each key")
	}
	client := serviceclient.New(s.locate, viewWait)
	defer client.Close()
	view, err := client.OpenView(ctx, q.params["view"], nil, nil)
	var reply servicewire.Reply
	if err == nil && q.values.Has("key") {
		reply, err = view.Get(ctx, q.values.Get("key"), []servicewire.Token{after})
	} else if err == nil {
		reply, err = view.All(ctx, maxViewBytes, []servicewire.Token{after})
	}
	if err != nil {
		return nil, serviceError(err)
	}
	slices.SortFunc(reply.Rows, func(a, b servicewire.Row) int { return cmp.Compare(a.Key, b.Key) })
	rows := make([]rest.ViewRow, len(reply.Rows))
	for i, row := range reply.Rows {
		rows[i] = rest.ViewRow{Key: []byte(row.Key), Value: []byte(row.Value)}
		if view.Key()[0].Type == "string" {
			rows[i].Key, _ = json.Marshal(row.Key) // A string always marshals.
		}
	}
	at := reply.Token
	return rest.ViewRows{Token: at.String(), Checkpoint: at.Checkpoint, Time: at.Time().UTC(), Rows: rows}, nil
}

func serviceError(err error) error {
	code := servicewire.CodeOf(err)
	if code == 0 {
		return err
	}
	return status(serviceStatus(code), "%v", err)
}

func serviceStatus(code servicewire.Code) int {
	switch code {
	case servicewire.NotFound:
		return http.StatusNotFound
	case servicewire.Unavailable:
		return http.StatusServiceUnavailable
	case servicewire.Lost:
		return http.StatusConflict
	case servicewire.TooLarge:
		return http.StatusRequestEntityTooLarge
	default:
		return http.StatusBadRequest
	}
}

// scope returns the views and inputs in the name of a Service token, or nil if that is no such list.
func (t Token) scope() (names []servicewire.Name) {
	for entry := range strings.SplitSeq(t.Name, ",") {
		kind, text, _ := strings.Cut(entry, ":")
		name := servicewire.Name{Kind: servicewire.Kind(kind), Text: text}
		if name.Kind != servicewire.View && name.Kind != servicewire.Input || name.Check() != nil {
			return nil
		}
		names = append(names, name)
	}
	return names
}

// authorizeService admits a Service token to the routes whose parameter "view" or "input" is in its scope.
func (t Token) authorizeService(params map[string]string) error {
	if slices.ContainsFunc(t.scope(), func(n servicewire.Name) bool { return params[string(n.Kind)] == n.Text }) {
		return nil
	}
	return status(http.StatusForbidden, "this token is limited to %s", t.Name)
}
