package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"
)

// query runs flink-go on the operator's host, which no fault touches, and returns its standard output.
func (r *run) query(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.ctx, r.scaled(patience))
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, r.programs+"/flink-go", args...)
	cmd.Env, cmd.Stderr, cmd.WaitDelay = r.environ(), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("flink-go %s: %w: %s", args[0], errors.Join(ctx.Err(), err), &stderr)
	}
	return string(out), err
}

// command is a query that changes something, and so appears in the timeline.
func (r *run) command(args ...string) (string, error) {
	r.log("$ flink-go %s", strings.Join(args, " "))
	out, err := r.query(args...)
	if err != nil {
		r.log("%v", err)
	}
	return out, err
}

// trying returns a command in the form that insist takes.
func (r *run) trying(args ...string) func() error {
	return func() error {
		_, err := r.command(args...)
		return err
	}
}

// get reads JSON from the first JobManager that gives it.
func (r *run) get(path string, v any) error {
	var errs []error
	for _, n := range r.jobManagers {
		err := r.getFrom(n, path, v)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// getFrom opens a new connection with the present secrets, so that a rotation is put to the test.
func (r *run) getFrom(n *node, path string, v any) error {
	ca, caErr := os.ReadFile("local/certs/ca.pem")
	tokens, tokenErr := os.ReadFile("local/certs/rest.token")
	request, err := http.NewRequestWithContext(r.ctx, http.MethodGet, "https://"+n.Name+":8081"+path, nil)
	if err := errors.Join(caErr, tokenErr, err); err != nil {
		return err
	}
	token, _, _ := strings.Cut(string(tokens), "\n")
	request.Header.Set("Authorization", "Bearer "+token)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := http.Client{Timeout: r.scaled(10 * time.Second), Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, TLSHandshakeTimeout: r.scaled(time.Second),
		DisableKeepAlives: true,
	}}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s: %s", request.URL, response.Status, body)
	}
	return json.Unmarshal(body, v)
}

type listedJob struct {
	ID          string `json:"jid"`
	Name, State string
}

func (l listedJob) ended() bool {
	return l.State == "FINISHED" || l.State == "CANCELED" || l.State == "FAILED"
}

func (r *run) listJobs() ([]listedJob, error) {
	var overview struct{ Jobs []listedJob }
	err := r.get("/jobs/overview", &overview)
	return overview.Jobs, err
}

type explanation struct{ Cause, Sentence string }

func (r *run) explain(j *job) (e explanation, err error) {
	err = r.get("/jobs/"+j.id+"/explain", &e)
	return e, err
}

type subscription struct {
	topic   string
	Name    string
	JobName string `json:"job-name"`
}

func (r *run) subscriptions() (all []subscription, err error) {
	var list struct {
		Topics []struct {
			Name        string
			Subscribers []subscription
		}
	}
	err = r.get("/topics", &list)
	for _, topic := range list.Topics {
		for _, s := range topic.Subscribers {
			s.topic = topic.Name
			all = append(all, s)
		}
	}
	return all, err
}
