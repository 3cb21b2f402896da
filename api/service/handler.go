package service

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

// Handler returns a handler that sends the body of each POST: one JSON record, an array of them, or one on each line.
// It authenticates nobody. It answers with {"token": "..."} or {"error": "..."}:
//
//	200  A committed checkpoint has the records.
//	400  A record is malformed, has an unknown field or lacks its ID.
//	408  The body has not arrived within the server's ReadTimeout, or else within a minute.
//	413  The body exceeds MaxSendBytes.
//	415  The body is compressed.
//	429  The job is under backpressure.
//	500  This program must be changed: T no longer fits the job, or its token is refused.
//	503  The job is not available.
//	504  The outcome is unknown. After every other error, the job has none of the records.
func (in *Input[T]) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			w.Header().Set("Allow", http.MethodPost)
			answer(w, http.StatusMethodNotAllowed, "error", "send records with POST")
			return
		}
		token, err := in.post(w, r)
		if err != nil {
			answer(w, statusOf(err), "error", err.Error())
			return
		}
		answer(w, http.StatusOK, "token", token.String())
	})
}

func (in *Input[T]) post(w http.ResponseWriter, r *http.Request) (Token, error) {
	if r.Header.Get("Idempotency-Key") != "" && !in.input.HasIDs() {
		return Token{}, servicewire.Invalid.Because("the request has an Idempotency-Key, but this input would count a " +
			"repetition again: declare it with input.Distinct, and put an ID into each record")
	}
	counted := &countedBody{held: &in.held}
	defer counted.release()
	body, err := counted.readAll(w, r)
	if err != nil {
		return Token{}, err
	}
	if body, err = jsonText(body, r.Header); err != nil {
		return Token{}, err
	}
	inArray := body[0] == '[' && !in.isArray
	records, err := servicewire.DecodeRecords[T](bytes.NewReader(body), inArray)
	if err != nil {
		return Token{}, err
	}
	token, err := in.send(r.Context(), records, false)
	if !errors.Is(err, ErrTooLarge) {
		return token, err
	}
	// The fields that the body leaves out have made it too large, so the records go as they came.
	texts, err := servicewire.DecodeRecords[json.RawMessage](bytes.NewReader(body), inArray)
	if err != nil {
		return Token{}, err
	}
	return (&Input[json.RawMessage]{name: in.name, input: in.input}).send(r.Context(), texts, false)
}

func statusOf(err error) int {
	if errors.Is(err, errSlowBody) {
		return http.StatusRequestTimeout
	} else if errors.Is(err, errCompressed) {
		return http.StatusUnsupportedMediaType
	}
	switch servicewire.CodeOf(err) {
	case servicewire.Invalid:
		return http.StatusBadRequest
	case servicewire.TooLarge:
		return http.StatusRequestEntityTooLarge
	case servicewire.Busy:
		return http.StatusTooManyRequests
	case servicewire.Mismatch, servicewire.Denied:
		return http.StatusInternalServerError
	case servicewire.Unknown:
		return http.StatusGatewayTimeout
	default:
		return http.StatusServiceUnavailable
	}
}

func answer(w http.ResponseWriter, status int, field, text string) {
	w.Header().Set("Content-Type", "application/json")
	switch status {
	case http.StatusTooManyRequests, http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	case http.StatusUnsupportedMediaType:
		w.Header().Set("Accept-Encoding", "identity")
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{field: text}) // The client may be gone.
}
