package kubernetes

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/deploy"
)

// fakeAPI serves pods. It stages the lost events and answers that a real cluster cannot be made to produce.
type fakeAPI struct {
	// intercept, if set, handles a request instead. It may call serve.
	intercept func(w http.ResponseWriter, r *http.Request, serve func(http.ResponseWriter))

	mu      sync.Mutex
	pods    map[string]corev1.Pod
	events  [][]byte // a resource version is an index
	changed chan struct{}
	calls   int
}

func newFakeAPI(existing ...corev1.Pod) *fakeAPI {
	f := &fakeAPI{pods: map[string]corev1.Pod{}, changed: make(chan struct{})}
	for _, pod := range existing {
		f.pods[pod.Name] = pod
	}
	return f
}

func (f *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f.intercept != nil {
		f.intercept(w, r, func(w http.ResponseWriter) { f.serve(w, r) })
		return
	}
	f.serve(w, r)
}

func isWatch(r *http.Request) bool { return r.URL.Query().Has("watch") }

func (f *fakeAPI) serve(w http.ResponseWriter, r *http.Request) {
	if isWatch(r) {
		f.watch(w, r)
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls++
	var pod corev1.Pod
	event := "ADDED"
	switch r.Method {
	case http.MethodGet:
		list := corev1.PodList{
			Items:           slices.Collect(maps.Values(f.pods)),
			ResourceVersion: strconv.Itoa(len(f.events)),
		}
		_ = json.NewEncoder(w).Encode(list)
		return
	case http.MethodPost:
		_ = json.NewDecoder(r.Body).Decode(&pod)
		f.pods[pod.Name] = pod
	case http.MethodDelete:
		var exists bool
		if pod, exists = f.pods[path.Base(r.URL.Path)]; !exists {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		delete(f.pods, pod.Name)
		event = "DELETED"
	}
	b, _ := json.Marshal(map[string]any{"type": event, "object": pod})
	f.events = append(f.events, b)
	close(f.changed)
	f.changed = make(chan struct{})
	_ = json.NewEncoder(w).Encode(pod)
}

func (f *fakeAPI) watch(w http.ResponseWriter, r *http.Request) {
	next, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	for {
		f.mu.Lock()
		events, changed := f.events[next:], f.changed
		f.mu.Unlock()
		next += len(events)
		_, _ = w.Write(slices.Concat(events...))
		_ = http.NewResponseController(w).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

// awaitPods waits until exactly these pods exist.
func (f *fakeAPI) awaitPods(t *testing.T, want ...string) {
	t.Helper()
	for deadline := time.After(time.Minute); ; {
		f.mu.Lock()
		names, changed := slices.Sorted(maps.Keys(f.pods)), f.changed
		f.mu.Unlock()
		if slices.Equal(names, want) {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			t.Fatalf("pods %v, want %v", names, want)
		}
	}
}

func podOf(id string, owner types.UID, phase corev1.PodPhase) corev1.Pod {
	return corev1.Pod{
		Name: "c-" + id, OwnerReferences: []metav1.OwnerReference{{Name: "c", UID: owner}},
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Name: mainContainer}}},
		Status: corev1.PodStatus{Phase: phase},
	}
}

func (f *fakeAPI) client(t *testing.T) *client {
	t.Helper()
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)
	api, err := newClient(&rest.Config{Host: server.URL, QPS: -1}, "ns")
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// open returns a driver, and a channel of the workers whose end it reports.
func (f *fakeAPI) open(t *testing.T) (*podDriver, <-chan core.ResourceID) {
	t.Helper()
	d, err := newDriver(t.Context(), f.client(t), new(podOf("", "owner", "")),
		deploy.DriverConfig{Conf: configOf(t, nil), Log: slog.New(slog.DiscardHandler), RPCAddress: "10.0.0.1:6123"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	exits := make(chan core.ResourceID, 2000)
	d.Watch(func(id core.ResourceID, _ error) { exits <- id })
	return d, exits
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(time.Minute):
		t.Fatal("nothing was received")
	}
	return v
}

func TestAPICallsGrowLinearly(t *testing.T) {
	const workers = 1000
	f := newFakeAPI()
	d, exits := f.open(t)
	for i := range workers {
		if err := d.StartWorker(t.Context(), core.ResourceID(fmt.Sprint("tm-", i))); err != nil {
			t.Fatal(err)
		}
	}
	for i := range workers {
		d.StopWorker(core.ResourceID(fmt.Sprint("tm-", i)))
	}
	reported := map[core.ResourceID]bool{}
	for range workers {
		reported[receive(t, exits)] = true
	}
	f.awaitPods(t)
	if len(reported) != workers || f.calls != 1+2*workers {
		t.Errorf("%d ends were reported after %d calls, want %d after one list and two calls each",
			len(reported), f.calls, workers)
	}
}

func TestLivePodsOfTheSameClusterAreInherited(t *testing.T) {
	evicted := podOf("tm-4", "owner", corev1.PodRunning)
	evicted.DeletionTimestamp = new(metav1.Now())
	f := newFakeAPI(podOf("tm-1", "owner", corev1.PodRunning), podOf("tm-2", "owner", corev1.PodFailed),
		podOf("tm-3", "namesake", corev1.PodRunning), evicted)
	d, exits := f.open(t)
	if got := d.Inherited(); !slices.Equal(got, []core.ResourceID{"tm-1"}) {
		t.Errorf("inherited %v", got)
	}
	f.awaitPods(t, "c-tm-1", "c-tm-3", "c-tm-4")
	d.StopWorker("tm-3")
	d.StopWorker("tm-1")
	if id := receive(t, exits); id != "tm-1" {
		t.Errorf("%s has ended", id)
	}
	f.awaitPods(t, "c-tm-3", "c-tm-4")
}

func TestDeletionDuringABrokenWatchIsNoticed(t *testing.T) {
	f := newFakeAPI(podOf("tm-1", "owner", corev1.PodRunning))
	f.intercept = func(w http.ResponseWriter, r *http.Request, serve func(http.ResponseWriter)) {
		if !isWatch(r) {
			serve(w)
			return
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		clear(f.pods)
		_, _ = w.Write([]byte(`{"type":"ERROR","object":{"kind":"Status","code":410,"reason":"Expired"}}`))
	}
	_, exits := f.open(t)
	if id := receive(t, exits); id != "tm-1" {
		t.Errorf("%s has ended", id)
	}
}

func TestNoPodIsLeftByLostAnswersOrAnEarlyStop(t *testing.T) {
	for _, answerLost := range []bool{true, false} {
		f := newFakeAPI()
		var d *podDriver
		opened, failed := make(chan struct{}), make(chan struct{}, 1)
		failed <- struct{}{}
		f.intercept = func(w http.ResponseWriter, r *http.Request, serve func(http.ResponseWriter)) {
			switch {
			case r.Method == http.MethodPost && answerLost:
				serve(httptest.NewRecorder())
				w.WriteHeader(http.StatusBadGateway)
			case r.Method == http.MethodPost:
				<-opened
				d.StopWorker("tm-1")
				serve(w)
			case r.Method == http.MethodDelete && len(failed) > 0: // the first deletion fails too
				<-failed
				w.WriteHeader(http.StatusInternalServerError)
			default:
				serve(w)
			}
		}
		d, _ = f.open(t)
		close(opened)
		if err := d.StartWorker(t.Context(), "tm-1"); (err != nil) != answerLost {
			t.Errorf("answer lost: %v, error: %v", answerLost, err)
		}
		f.awaitPods(t)
	}
}
