package connect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/connectors/postgres"
	"github.com/flink-go/flink-go/internal/engine/sqlhooks"
	"github.com/flink-go/flink-go/internal/sql/vector"
)

// Batches has a batch for each of the tables that are read together. Some may be empty.
type Batches struct{ Tables []vector.Batch }

// CountRows implements records.Rows.
func (b *Batches) CountRows() (n int) {
	for i := range b.Tables {
		n += b.Tables[i].Len
	}
	return n
}

// ReadTogether divides the tables of a job, by their indexes, into the groups that one source reads, because they have
// the same replication slot. The tables of a query share a temporary one wherever they can.
func ReadTogether(tables []*Table, adHoc bool) (groups [][]int) {
	captured := make([]*cdc, len(tables))
	bySlot := map[[4]string][]int{} // the groups that may have room for a table
	for i, t := range tables {
		c := capturedTable(t)
		if c == nil {
			groups = append(groups, []int{i})
			continue
		}
		slot := [4]string{c.settings["host"], c.settings["port"], c.settings["dbname"]}
		if !adHoc || c.slot.start == "committed-offset" {
			slot[3] = c.slot.name
		}
		apart := func(other int) bool { return captured[other].name == c.name || captured[other].disagreement(c) != "" }
		fits := func(g int) bool { return !adHoc || !slices.ContainsFunc(groups[g], apart) }
		captured[i] = c
		if at := slices.IndexFunc(bySlot[slot], fits); at >= 0 {
			groups[bySlot[slot][at]] = append(groups[bySlot[slot][at]], i)
		} else {
			bySlot[slot], groups = append(bySlot[slot], len(groups)), append(groups, []int{i})
		}
	}
	return groups
}

// capturedTable returns nil for a table without a slot.
func capturedTable(t *Table) *cdc {
	if !strings.EqualFold(t.Options["connector"], "postgres-cdc") {
		return nil
	}
	opened, _, _ := open(t)
	if c, ok := opened.(*cdc); ok && c.slot.start != "snapshot" {
		return c
	}
	return nil
}

// disagreement names the options that keep two tables from sharing a session and a position, if there are any.
func (c *cdc) disagreement(other *cdc) string {
	switch a, b := c.slot, other.slot; {
	case !maps.Equal(c.settings, other.settings) || c.user.text != other.user.text ||
		c.password.text != other.password.text || c.keyPassword.text != other.keyPassword.text:
		return "the user, the password or another option of the connection"
	case a.start != b.start:
		return "'scan.startup.mode'"
	case a.publication != b.publication || a.keepsPublication != b.keepsPublication:
		return "'debezium.publication.name' or 'debezium.publication.autocreate.mode'"
	case a.failover != b.failover:
		return "'debezium.slot.failover'"
	default:
		return ""
	}
}

// OpenTogether returns the source of some columns of a group of ReadTogether. Its Faults say why
// they cannot be shared. It touches no data.
func OpenTogether(tables []*Table, columns [][]int) stream.Source[Batches] {
	var members []*cdc
	var fault string
	var relations []sqlhooks.Captured
	shared := capturedTable(tables[0]).slot
	for i, t := range tables {
		c := capturedTable(t)
		for _, earlier := range members {
			fault = cmp.Or(fault, earlier.conflict(c))
		}
		r := c.captured(columns[i])
		relations = append(relations,
			sqlhooks.Captured{Relation: r, Name: t.QualifiedName(), WholeRows: c.changes != Upsert})
		members, shared.trustsPublication = append(members, c), shared.trustsPublication || c.slot.trustsPublication
		shared.atomicSnapshot = shared.atomicSnapshot || c.slot.atomicSnapshot
	}
	newDecoder := func() postgres.BatchDecoder[Batches] {
		var d sharedDecoder
		for i, c := range members {
			d = append(d, c.newDecoder(columns[i]))
		}
		return d
	}
	together := sqlhooks.CaptureTogether(relations).(postgres.ChangesOption)
	options := slices.Insert(shared.options(tables[0].AdHoc), 0, together)
	source := postgres.ChangeBatches(postgres.Relation{}, shared.name, false, newDecoder, options...)
	if fault != "" {
		source.Faults = append(source.Faults, fault)
	}
	return source
}

// conflict returns the reason why two tables cannot share their slot, or "".
func (c *cdc) conflict(other *cdc) string {
	if c.name == other.name {
		return fmt.Sprintf("tables %s and %s read %s through the same slot %s: read one of them twice, with the same "+
			"OPTIONS, or give one another 'slot.name'", c.Name, other.Name, c.name, c.slot.name)
	}
	if options := c.disagreement(other); options != "" {
		return fmt.Sprintf("tables %s and %s share the slot %s, but differ in %s: make them agree, or give one another "+
			"'slot.name'", c.Name, other.Name, c.slot.name, options)
	}
	return ""
}

// sharedDecoder has a decoder for each table.
type sharedDecoder []*changeDecoder

func (d sharedDecoder) Add(r *postgres.TextRow) (full bool, err error) { return d[r.Table].Add(r) }

func (d sharedDecoder) Take(v *Batches) bool {
	if !slices.ContainsFunc(d, (*changeDecoder).hasRows) {
		return false
	}
	v.Tables = slices.Grow(v.Tables[:0], len(d))[:len(d)]
	for i, table := range d {
		if !table.Take(&v.Tables[i]) {
			v.Tables[i] = vector.Batch{}
		}
	}
	return true
}
