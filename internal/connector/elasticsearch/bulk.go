package elasticsearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxRivals is how often a write is repeated because other writers have changed its document.
const maxRivals = 100

// keyFaults are parts of the errors that come of making a field of each key of a map.
var keyFaults = []string{tooManyFields, "must be of type object", "as object, but found a concrete value"}

// documentFaults are the types of errors that are about a document, and not about its index.
var documentFaults = []string{
	"mapper_parsing_exception", "document_parsing_exception", "strict_dynamic_mapping_exception", "mapper_exception",
}

// argumentFaults are parts of those reasons for an illegal_argument_exception that are about a document. The type is
// also the answer to all documents if an ingest pipeline is missing, or if an alias has no write index.
var argumentFaults = []string{
	tooManyFields, "Limit of mapping depth", "Limit of nested", "immense term", "DocValuesField", "startOffset must be",
	"mapper [", "can't merge a non object mapping", "Field name [", "failed to parse", "data stream timestamp field",
	"the document timestamp", "Error extracting", "Contexts are mandatory",
}

// blamesDocument also counts a document on which a processor of an ingest pipeline has failed.
func (f *failure) blamesDocument() bool {
	if f.Cause.Type != "illegal_argument_exception" {
		return slices.Contains(documentFaults, f.Cause.Type)
	}
	return f.Cause.Header.Processor != nil || f.mentions(argumentFaults...)
}

func (f *failure) mentions(texts ...string) bool {
	reasons := f.Cause.Reason + "\n" + f.Cause.Inner.Reason
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(reasons, text) })
}

// send returns when the server has taken or rejected some actions. No two can change one document, so their order and
// that of their retries does not matter.
func (w *writer) send(ctx context.Context, pending []int) error {
	for len(pending) > 0 {
		var next []int // to be sent without a pause
		err := w.client.retrying(ctx, func() error {
			items, err := w.bulk(ctx, pending)
			if err != nil {
				return err
			}
			var busy []int
			for k, i := range pending {
				again, failed := w.settle(i, cmp.Or(items[k].Index, items[k].Create, items[k].Delete, &failure{}))
				switch {
				case errors.As(failed, new(transient)):
					busy, err = append(busy, i), failed
				case failed != nil:
					return failed
				case again >= 0:
					next = append(next, again)
				}
			}
			pending = busy
			return err
		})
		if f := failureOf(err); f.Status == http.StatusRequestEntityTooLarge {
			if half := len(pending) / 2; half > 0 {
				err, next = w.send(ctx, pending[:half]), append(next, pending[half:]...)
			} else if a := &w.actions[pending[0]]; a.previous < 0 {
				err = w.rejectAction(a, f)
			} else {
				err, next = w.rejectAction(a, f), append(next, a.previous)
			}
		}
		if err != nil {
			return err
		}
		pending = next
	}
	return nil
}

// settle takes the server's answer to an action, and returns the action that must follow for its document, or -1.
func (w *writer) settle(i int, f *failure) (next int, _ error) {
	a := &w.actions[i]
	if f.Status/100 == 2 || a.source == "" && f.Status == http.StatusNotFound && f.Cause.Type == "" {
		return -1, nil
	}
	if a.foreign && (f.Status == http.StatusConflict || w.rejects(f)) {
		return -1, nil
	}
	if !w.Keyed && f.Status == http.StatusConflict && f.mentions("document already exists") {
		w.rt.Counter("numDuplicateDocuments").Add(1) // The server has derived the ID from the row, and has it already.
		if !w.warnedOfDuplicate {
			w.warnedOfDuplicate = true
			w.rt.Log().Warn("rows are left out because the server has documents with their IDs: that is " +
				"right after a restart, but otherwise the ID or the dimensions must cover more fields")
		}
		return -1, nil
	}
	if stored, ok := f.conflicting(); ok && a.rivals < maxRivals {
		a.rivals++
		if w.version, ok = w.version.overtake(stored, w.marks, time.Now()); ok {
			return i, nil
		}
		return -1, fmt.Errorf("another attempt of this sink, which began later by its clock, has written the document "+
			"{%s}", a.address)
	}
	if w.rejects(f) {
		return a.previous, w.rejectAction(a, f) // The document ends as if the actions had been sent one by one.
	}
	if f.isWriteBlock() {
		return -1, transient{fmt.Errorf("document {%s}: %w; free the server's disk or memory, or set index.blocks.write "+
			"to false", a.address, f)}
	}
	return -1, fmt.Errorf("document {%s}: %w", a.address, f.classified())
}

// isWriteBlock reports a block that may pass. Amazon OpenSearch Service sets it on all indexes while it lacks memory.
func (f *failure) isWriteBlock() bool {
	return f.Cause.Type == blocked && strings.Contains(f.Cause.Reason, "FORBIDDEN/8/")
}

// rejects reports whether other rows can be written despite a failure. If each row has its own index, a late one may be
// for an index that was closed or made read-only for good.
func (w *writer) rejects(f *failure) bool {
	isReadOnly := f.Cause.Type == blocked && strings.Contains(f.Cause.Reason, "FORBIDDEN/5/") // index.blocks.read_only
	return f.Status == http.StatusBadRequest && f.blamesDocument() ||
		w.Dynamic && (isReadOnly || f.Cause.Type == "index_closed_exception")
}

func (w *writer) rejectAction(a *action, f *failure) error {
	err := fmt.Errorf("the server rejects the document {%s}: %w", a.address, f)
	if f.mentions(keyFaults...) {
		err = fmt.Errorf("%w; if a map has many keys, or keys with dots, write to a new index that maps it as "+
			"flat_object (OpenSearch) or flattened (Elasticsearch)", err)
	}
	return w.reject(a.reject, err)
}

type item struct{ Index, Create, Delete *failure }

// bulk makes one request. A document without an ID is sent as create, which is all that a data stream takes.
func (w *writer) bulk(ctx context.Context, actions []int) ([]item, error) {
	verb, end := `{"create":{`, "}}\n"
	if w.version += tick; w.Keyed {
		verb, end = `{"index":{`, w.version.suffix()
	}
	body := make([]byte, 0, w.size)
	for _, i := range actions {
		switch a := &w.actions[i]; {
		case a.foreign:
			body = append(append(append(body, `{"delete":{`...), a.address...), foreign.suffix()...)
		case a.source == "":
			body = append(append(append(body, `{"delete":{`...), a.address...), end...)
		default:
			body = append(append(append(append(append(body, verb...), a.address...), end...), a.source...), '\n')
		}
	}
	var answer struct{ Items []item }
	err := w.client.try(ctx, http.MethodPost, "/_bulk?filter_path=items.*.status,items.*.error", body, into(&answer))
	if err == nil && len(answer.Items) != len(actions) {
		err = fmt.Errorf("the server has answered %d of the %d items of a bulk request", len(answer.Items), len(actions))
	}
	return answer.Items, err
}

func (v version) suffix() string {
	return `,"version_type":"external_gte","version":` + strconv.FormatInt(int64(v), 10) + "}}\n"
}

func addressOf(index, id string) string {
	text := appendQuoted(append(make([]byte, 0, 128), `"_index":`...), index)
	if id != "" {
		text = appendQuoted(append(text, `,"_id":`...), id)
	}
	return string(text)
}

func appendQuoted(dst []byte, s string) []byte {
	const hex = "0123456789abcdef"
	dst = append(dst, '"')
	for _, c := range []byte(s) {
		if c < ' ' || c == '"' || c == '\\' {
			dst = append(dst, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		} else {
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}
