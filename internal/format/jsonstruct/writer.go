package jsonstruct

import "github.com/flink-go/flink-go/internal/sys/rawmem"

// minRun is the least number of members in a row that are worth a call of the assembly.
const minRun = 3

// Writer writes the members of a struct as encoding/json does.
type Writer []step

// NewWriter returns a Writer. Without Supported, it takes no member.
func NewWriter(members []Member) Writer {
	w := make(Writer, len(members)+1) // The last step stops the assembly.
	for i := len(members) - 1; i >= 0 && Supported; i-- {
		w[i] = newStep(members[i], i)
		if w[i].kind > noValue {
			w[i].run = min(w[i+1].run+1, minRun)
		}
	}
	w[len(members)].member = int32(len(members))
	return w
}

// Takes reports whether it pays to call Append for a member.
func (w Writer) Takes(member int) bool { return w[member].run == minRun }

// Append appends the members of the struct at p, beginning with one that it Takes. It returns the index of the first
// one that has no usual value or finds no room. It may overwrite the spare capacity of dst.
func (w Writer) Append(dst []byte, p rawmem.Pointer, member int) (_ []byte, next int) {
	length, next := writeSteps(dst, &w[member], p)
	return dst[:length], next
}
