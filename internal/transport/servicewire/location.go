package servicewire

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/flink-go/flink-go/core"
)

// Kind is View or Input.
type Kind string

// The kinds.
const (
	View  Kind = "view"
	Input Kind = "input"
)

// Name identifies a view or an input in its cluster.
type Name struct {
	Kind Kind
	Text string
}

func (n Name) String() string { return fmt.Sprintf("%s %q", n.Kind, n.Text) }

var validName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]*$`)

// Check refuses a name that would need escaping in a path or a token file.
func (n Name) Check() error {
	if len(n.Text) > 100 || !validName.MatchString(n.Text) {
		return Invalid.Because("a name has 1 to 100 letters, digits, underscores, dots and dashes, and begins with " +
			"neither of the last two")
	}
	return nil
}

// separator is in the name of no topic.
const separator = "\u00a0"

// Entry returns its name among the topics of the registry. The entries below that are Registrations, by subtask.
func (n Name) Entry() string { return string(n.Kind) + separator + n.Text }

// IsEntry tells such a name from that of a topic.
func IsEntry(entry string) bool {
	return strings.HasPrefix(entry, string(View)+separator) || strings.HasPrefix(entry, string(Input)+separator)
}

// Owner is the registry entry of a name. The Dispatcher deletes it with its job, as it does a topic.
type Owner struct {
	Job     core.JobID `json:"job"`
	JobName string     `json:"job-name"`
}

// Format is the version of a Registration and of a Location.
const Format = 1

// Description is what all subtasks of a view or an input have in common.
type Description struct {
	Format      int   `json:"format"`
	Parallelism int   `json:"parallelism"`
	Groups      int   `json:"groups"`
	Key         Shape `json:"key-shape,omitempty"`
	Value       Shape `json:"value-shape"`
	// Remembers is for how long an input drops a record whose ID it has seen. It is 0 without IDs.
	Remembers time.Duration `json:"remembers-nanos,omitempty"`
}

// Registration is the registry entry of a subtask. It is a stored format.
type Registration struct {
	Description
	Attempt int64  `json:"attempt"`
	Address string `json:"address"`
	TLS     bool   `json:"tls"`
	// Secret is that of the attempt. Clients get only what is derived from it.
	Secret  []byte  `json:"secret"`
	Handler Handler `json:"-"` // of a job in this process
}

// Location says how a client reaches all subtasks.
type Location struct {
	Description
	Subtasks []Access `json:"subtasks"`
}

// Access leads to one attempt of a subtask.
type Access struct {
	Address string  `json:"address"`
	Secret  []byte  `json:"secret,omitempty"` // of TLS
	Ticket  []byte  `json:"ticket"`
	Handler Handler `json:"-"`
}

// Locate joins the registrations of the subtasks. Those of an earlier version of the job may still be among them.
func Locate(subtasks map[int]*Registration, now time.Time) (*Location, error) {
	l := new(Location)
	for i := 0; i == 0 || i < l.Parallelism; i++ {
		r := subtasks[i]
		if r == nil || i > 0 && !reflect.DeepEqual(r.Description, l.Description) {
			return nil, Unavailable.Because("subtask %d has not started", i)
		}
		ticket := r.Ticket(now.Add(TicketLife))
		l.Description = r.Description
		l.Subtasks = append(l.Subtasks, Access{r.Address, r.TLSSecret(), ticket[:], r.Handler})
	}
	return l, nil
}

// Ticket lets a client call one attempt of a subtask for a while. So the access of a client ends after its REST token
// is removed, and no request reaches a later owner of the port.
type Ticket [ticketSize]byte

const (
	ticketSize = 8 + sha256.Size
	// TicketLife is far above the usual difference between two clocks.
	TicketLife = 10 * time.Minute
)

// Expiry returns when the ticket claims to end.
func (t *Ticket) Expiry() time.Time { return time.Unix(int64(le.Uint64(t[:])), 0) }

// Ticket returns the one that ends at a time.
func (r *Registration) Ticket(expiry time.Time) Ticket {
	until := le.AppendUint64(nil, uint64(expiry.Unix()))
	return Ticket(append(until, r.derive(until)...))
}

// TLSSecret returns that of the subtask's port, or nil without TLS.
func (r *Registration) TLSSecret() []byte {
	if !r.TLS {
		return nil
	}
	return r.derive([]byte("tls"))
}

func (r *Registration) derive(purpose []byte) []byte {
	mac := hmac.New(sha256.New, r.Secret)
	mac.Write(purpose)
	return mac.Sum(nil)
}
