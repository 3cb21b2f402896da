package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"sync"

	ice "github.com/apache/iceberg-go"
	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// Content says what a file holds.
type Content int

// The kinds of file, with the numbers of the specification. PositionDeletes includes deletion vectors.
const (
	Data Content = iota
	PositionDeletes
	EqualityDeletes
)

// DataFile describes a data or delete file. Its JSON is stored in checkpoints.
type DataFile struct {
	Content Content `json:"content,omitempty"`
	Path    string  `json:"path"`
	Format  string  `json:"format,omitempty"` // empty for Parquet
	Spec    int     `json:"spec,omitempty"`
	// Partition has a serialized value for each field of the spec, or nil for null.
	Partition [][]byte `json:"partition,omitempty"`
	Rows      int64    `json:"rows"`
	Size      int64    `json:"size"`
	// Sequence is the data sequence number. A file that is added with 0 gets that of its snapshot.
	Sequence     int64  `json:"sequence,omitempty"`
	FileSequence int64  `json:"fileSequence,omitempty"`
	FirstRowID   *int64 `json:"firstRowID,omitempty"`
	SortOrder    *int   `json:"sortOrder,omitempty"`
	Stats        *Stats `json:"stats,omitempty"`
	EqualityIDs  []int  `json:"equalityIDs,omitempty"`
	// Referenced is the data file that all position deletes belong to, if there is only one.
	Referenced string `json:"referenced,omitempty"`
	// A deletion vector is this range of its file.
	Offset int64 `json:"offset,omitempty"`
	Length int64 `json:"length,omitempty"`
}

// Stats describe the columns of a file, by field ID. The bounds are serialized values.
type Stats struct {
	Sizes        map[int]int64  `json:"sizes,omitempty"`
	Values       map[int]int64  `json:"values,omitempty"`
	Nulls        map[int]int64  `json:"nulls,omitempty"`
	NaNs         map[int]int64  `json:"nans,omitempty"`
	Lower        map[int][]byte `json:"lower,omitempty"`
	Upper        map[int][]byte `json:"upper,omitempty"`
	SplitOffsets []int64        `json:"splitOffsets,omitempty"`
}

// PartitionKey is equal for the files of one partition of one spec.
func (f *DataFile) PartitionKey() string {
	key := binary.AppendUvarint(nil, uint64(f.Spec))
	for _, value := range f.Partition {
		if value == nil {
			key = append(key, 0)
		} else {
			key = append(binary.AppendUvarint(key, uint64(len(value)+1)), value...)
		}
	}
	return string(key)
}

// IsVector tells whether the file is a deletion vector.
func (f *DataFile) IsVector() bool { return f.Format == string(ice.PuffinFile) }

// fileID identifies a file in a snapshot. Deletion vectors share their paths.
type fileID struct {
	path   string
	offset int64
}

func (f *DataFile) id() fileID { return fileID{f.Path, f.Offset} }

// entry is a file in a manifest.
type entry struct {
	DataFile
	status   ice.ManifestEntryStatus
	snapshot int64 // that has added it, or removed it
}

func (e *entry) live() bool { return e.status != ice.EntryStatusDELETED }

// manifestKey identifies the entries of a manifest, which inherit row IDs from the manifest list.
type manifestKey struct {
	path       string
	firstRowID int64
}

func keyOf(m ice.ManifestFile) manifestKey {
	return manifestKey{m.FilePath(), *cmp.Or(m.FirstRowID(), new(int64(-1)))}
}

// manifestCache has the entries of the manifests of one snapshot, most of which the next one has too.
type manifestCache struct {
	mu      sync.Mutex
	entries map[manifestKey][]entry
}

// retain forgets all but these manifests.
func (c *manifestCache) retain(manifests []ice.ManifestFile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	kept := make(map[manifestKey][]entry, len(manifests))
	for _, m := range manifests {
		if entries, ok := c.entries[keyOf(m)]; ok {
			kept[keyOf(m)] = entries
		}
	}
	c.entries = kept
}

// manifestsOf returns the manifests of a snapshot, which may be nil.
func (t *Table) manifestsOf(ctx context.Context, s *Snapshot) (manifests []ice.ManifestFile, err error) {
	if s == nil {
		return nil, nil
	}
	if s.ManifestList == "" {
		return nil, t.refusal("snapshot %d has no manifest list, %w: rewrite its manifests", s.ID,
			sqlerr.Unsupported("which is not supported"))
	}
	content, err := t.ReadFile(ctx, s.ManifestList)
	if err != nil {
		return nil, err
	}
	defer describeDamage(s.ManifestList, &err)
	if manifests, err = ice.ReadManifestList(bytes.NewReader(content)); err != nil {
		return nil, err
	}
	// Avro has no end marker, so a list that was cut after its header would read as an empty table.
	if files := s.Summary["total-data-files"]; len(manifests) == 0 && files != "" && files != "0" {
		return nil, errors.New("it is empty, although its snapshot has data files")
	}
	return manifests, nil
}

// describeDamage is deferred by readers of a file. The libraries' decoders may panic.
func describeDamage(location string, err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("it is damaged: %v", p)
	}
	*err = fileFailure("read", location, *err)
}

// parallelRequests bounds the files that are read or written at a time, as object stores answer slowly.
const parallelRequests = 8

// inParallel calls do with the numbers below n.
func inParallel(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRequests)
	for i := range n {
		group.Go(func() error { return do(ctx, i) })
	}
	return group.Wait()
}

// entriesOf returns the entries of each manifest, which must not be changed.
func (t *Table) entriesOf(ctx context.Context, manifests []ice.ManifestFile) ([][]entry, error) {
	return t.readEntries(ctx, manifests, true)
}

func (t *Table) readEntries(ctx context.Context, manifests []ice.ManifestFile, keep bool) ([][]entry, error) {
	all, c := make([][]entry, len(manifests)), t.manifests
	return all, inParallel(ctx, len(manifests), func(ctx context.Context, i int) (err error) {
		c.mu.Lock()
		all[i] = c.entries[keyOf(manifests[i])]
		c.mu.Unlock()
		if all[i] != nil {
			return nil
		}
		if all[i], err = t.readManifest(ctx, manifests[i]); err != nil {
			return err
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if keep && c.entries != nil {
			c.entries[keyOf(manifests[i])] = all[i]
		}
		return nil
	})
}

func (t *Table) readManifest(ctx context.Context, m ice.ManifestFile) (entries []entry, err error) {
	content, err := t.ReadFile(ctx, m.FilePath())
	if err != nil {
		return nil, err
	}
	defer describeDamage(m.FilePath(), &err)
	spec := t.specs[int(m.PartitionSpecID())]
	if spec == nil {
		return nil, fmt.Errorf("the table has no partition spec %d", m.PartitionSpecID())
	}
	stored, err := ice.ReadManifest(m, bytes.NewReader(withASCIISchema(content)), false)
	if err != nil {
		return nil, err
	}
	if listed := int(m.AddedDataFiles() + m.ExistingDataFiles() + m.DeletedDataFiles()); len(stored) < listed {
		return nil, fmt.Errorf("it has %d entries, and its manifest list says %d", len(stored), listed)
	}
	types := t.partitionTypes(spec)
	entries = make([]entry, len(stored))
	for i, e := range stored {
		if entries[i], err = decodeEntry(e, spec, types); err != nil {
			return nil, fmt.Errorf("file %s: %w", e.DataFile().FilePath(), err)
		}
	}
	return entries, nil
}

var escapedOrNotASCII = regexp.MustCompile(`\\.|[^[:ascii:]]`)

// withASCIISchema escapes the letters in the schema of an Avro file that Avro's specification does not allow in names.
// Other engines leave them in the names of partition fields, and the library would refuse the file.
func withASCIISchema(file []byte) []byte {
	const key = "\x16avro.schema" // with its length
	before, rest, _ := bytes.Cut(file, []byte(key))
	length, n := binary.Varint(rest)
	if n <= 0 || length < 0 || length > int64(len(rest)-n) {
		return file
	}
	schema := escapedOrNotASCII.ReplaceAllFunc(rest[n:n+int(length)], func(match []byte) []byte {
		switch {
		case string(match) == `\u`:
			return []byte("_x")
		case match[0] == '\\':
			return match
		}
		return fmt.Appendf(nil, "_x%X", match)
	})
	return slices.Concat(before, binary.AppendVarint([]byte(key), int64(len(schema))), schema, rest[n+int(length):])
}

// partitionTypes returns the type of each field of a spec.
func (m *Metadata) partitionTypes(spec *ice.PartitionSpec) (types []ice.Type) {
	for _, f := range spec.Fields() {
		source, _ := m.field(f.SourceID())
		types = append(types, f.Transform.ResultType(cmp.Or[ice.Type](source.Type, ice.UnknownType{})))
	}
	return types
}

// The field IDs of a position delete file.
const (
	filePathID = 2147483546
	positionID = 2147483545
)

func decodeEntry(stored ice.ManifestEntry, spec *ice.PartitionSpec, types []ice.Type) (e entry, err error) {
	f, zero := stored.DataFile(), new(int64)
	e = entry{
		status: stored.Status(), snapshot: stored.SnapshotID(),
		Content: Content(f.ContentType()), Path: f.FilePath(), Spec: spec.ID(), Rows: f.Count(), Size: f.FileSizeBytes(),
		Sequence: max(stored.SequenceNum(), 0), FileSequence: *cmp.Or(stored.FileSequenceNum(), zero),
		FirstRowID: f.FirstRowID(), SortOrder: f.SortOrderID(), EqualityIDs: f.EqualityFieldIDs(),
		Offset: *cmp.Or(f.ContentOffset(), zero), Length: *cmp.Or(f.ContentSizeInBytes(), zero),
		Stats: &Stats{
			f.ColumnSizes(), f.ValueCounts(), f.NullValueCounts(), f.NaNValueCounts(),
			f.LowerBoundValues(), f.UpperBoundValues(), f.SplitOffsets(),
		},
	}
	if len(f.KeyMetadata()) > 0 {
		return e, sqlerr.Unsupported("it is encrypted, which is not supported")
	}
	if format := strings.ToUpper(string(f.FileFormat())); format != string(ice.ParquetFile) {
		e.Format = format
	}
	if path := e.Stats.Lower[filePathID]; f.ReferencedDataFile() != nil {
		e.Referenced = *f.ReferencedDataFile()
	} else if e.Content == PositionDeletes && bytes.Equal(path, e.Stats.Upper[filePathID]) {
		e.Referenced = string(path)
	}
	values := f.Partition()
	for i, field := range spec.Fields() {
		value, err := serializePartition(types[i], values[field.FieldID])
		if err != nil {
			return e, fmt.Errorf("partition field %s: %w", field.Name, err)
		}
		e.Partition = append(e.Partition, value)
	}
	return e, nil
}

// serializePartition serializes a value of a manifest in the current type of its field, so that equal partitions have
// equal bytes.
func serializePartition(t ice.Type, value any) (b []byte, err error) {
	switch v := value.(type) {
	case nil:
		return nil, nil
	case string:
		b = []byte(v)
	case []byte:
		b = v
	case ice.Literal:
		b, err = v.MarshalBinary()
	case *big.Rat: // the library converts only the first field of a decimal type
		exact, err := parseValue(t, v.RatString())
		return Serialize(nil, t, exact), err
	default: // a number, a bool or a UUID
		b, err = binary.Append(nil, binary.LittleEndian, v)
	}
	if v, ok := deserialize(t, b); ok {
		b = Serialize(nil, t, v)
	}
	return append([]byte{}, b...), err
}

// writeManifest stores entries of one content and spec for a new snapshot.
func (t *Table) writeManifest(ctx context.Context, snapshot int64, entries []entry) (ice.ManifestFile, error) {
	spec := t.specs[entries[0].Spec]
	if spec == nil {
		return nil, fmt.Errorf("the table has no partition spec %d for %s", entries[0].Spec, entries[0].Path)
	}
	content := ice.ManifestContentData
	if entries[0].Content != Data {
		content = ice.ManifestContentDeletes
	}
	types, avroSpec := t.partitionTypes(spec), withAvroNames(spec)
	decimals := 0
	for _, typ := range types {
		if _, isDecimal := typ.(ice.DecimalType); isDecimal {
			decimals++
		}
	}
	if decimals > 1 { // the library gives their Avro types one name
		return nil, t.refusal("it has two partition fields whose values are decimals, and only one can be written")
	}
	var out bytes.Buffer
	w, err := ice.NewManifestWriter(t.FormatVersion, &out, avroSpec, t.schemaFor(spec), snapshot,
		ice.WithManifestWriterContent(content))
	for i := 0; err == nil && i < len(entries); i++ {
		if err = encodeEntry(w, &entries[i], avroSpec, types); err != nil {
			err = fmt.Errorf("file %s: %w", entries[i].Path, err)
		}
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("encode a manifest: %w", err)
	}
	location := t.location("metadata", uuid.NewString()+"-m0.avro")
	size, err := t.writeFile(ctx, location, withZeroScale(out.Bytes()))
	if err != nil {
		return nil, err
	}
	m, err := w.ToManifestFile(location, size)
	if err != nil {
		return nil, err
	}
	return withEmptyBounds(m), nil
}

// withEmptyBounds keeps the library from writing null for a bound that is the empty string. Other engines would take
// that for a manifest whose partition values are all null, and skip it.
func withEmptyBounds(m ice.ManifestFile) ice.ManifestFile {
	summaries := m.Partitions()
	for _, s := range summaries {
		for _, bound := range []*[]byte{s.LowerBound, s.UpperBound} {
			if bound != nil && *bound == nil {
				*bound = []byte{}
			}
		}
	}
	return ice.NewManifestFile(m.Version(), m.FilePath(), m.Length(), m.PartitionSpecID(), m.SnapshotID()).
		Content(m.ManifestContent()).SequenceNum(m.SequenceNum(), m.MinSequenceNum()).Partitions(summaries).
		AddedFiles(m.AddedDataFiles()).ExistingFiles(m.ExistingDataFiles()).DeletedFiles(m.DeletedDataFiles()).
		AddedRows(m.AddedRows()).ExistingRows(m.ExistingRows()).DeletedRows(m.DeletedRows()).Build()
}

// schemaFor returns the current schema with the dropped columns that a spec refers to, which would lose their values.
func (m *Metadata) schemaFor(spec *ice.PartitionSpec) *ice.Schema {
	schema := m.schema
	for _, f := range spec.Fields() {
		if _, present := schema.FindFieldByID(f.SourceID()); !present {
			if dropped, in := m.field(f.SourceID()); in != nil {
				dropped.Name = fmt.Sprint(dropped.Name, "_", dropped.ID)
				schema = ice.NewSchema(schema.ID, append(schema.Fields(), dropped)...)
			}
		}
	}
	return schema
}

// withAvroNames escapes the names of partition fields as the specification does. Readers go by their IDs.
func withAvroNames(spec *ice.PartitionSpec) ice.PartitionSpec {
	var fields []ice.PartitionField
	for _, f := range spec.Fields() {
		var name strings.Builder
		for i, r := range f.Name {
			switch digit := '0' <= r && r <= '9'; {
			case digit && i == 0:
				fmt.Fprintf(&name, "_%c", r)
			case digit, r == '_', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
				name.WriteRune(r)
			default:
				fmt.Fprintf(&name, "_x%X", r)
			}
		}
		fields = append(fields, ice.PartitionField{
			SourceIDs: f.SourceIDs, FieldID: f.FieldID, Name: name.String(), Transform: f.Transform,
		})
	}
	return ice.NewPartitionSpecID(spec.ID(), fields...)
}

func encodeEntry(w *ice.ManifestWriter, e *entry, spec ice.PartitionSpec, types []ice.Type) error {
	if len(e.Partition) != len(types) {
		return fmt.Errorf("it has %d partition values, and its spec %d", len(e.Partition), len(types))
	}
	partition := map[int]any{}
	for i, field := range spec.Fields() {
		if partition[field.FieldID] = nil; e.Partition[i] == nil {
			continue
		}
		current, _ := serializePartition(types[i], e.Partition[i]) // the type may have been promoted since
		literal, err := ice.LiteralFromBytes(types[i], current)
		if err != nil {
			return fmt.Errorf("partition field %s: %w", field.Name, err)
		}
		partition[field.FieldID] = literal.Any()
	}
	b, err := ice.NewDataFileBuilder(spec, ice.ManifestEntryContent(e.Content), e.Path,
		cmp.Or(ice.FileFormat(e.Format), ice.ParquetFile), partition, nil, nil, e.Rows, e.Size)
	if err != nil {
		return err
	}
	if s := e.Stats; s != nil {
		b.ColumnSizes(s.Sizes).ValueCounts(s.Values).NullValueCounts(s.Nulls).NaNValueCounts(s.NaNs).
			LowerBoundValues(s.Lower).UpperBoundValues(s.Upper)
		if len(s.SplitOffsets) > 0 {
			b.SplitOffsets(s.SplitOffsets)
		}
	}
	if e.EqualityIDs != nil {
		b.EqualityFieldIDs(e.EqualityIDs)
	}
	if e.SortOrder != nil {
		b.SortOrderID(*e.SortOrder)
	}
	if e.FirstRowID != nil {
		b.FirstRowID(*e.FirstRowID)
	}
	if e.Referenced != "" {
		b.ReferencedDataFile(e.Referenced)
	}
	if e.IsVector() {
		b.ContentOffset(e.Offset).ContentSizeInBytes(e.Length)
	}
	sequence := &e.Sequence
	if e.status == ice.EntryStatusADDED && e.Sequence == 0 {
		sequence = nil
	}
	encoded := ice.NewManifestEntry(e.status, &e.snapshot, sequence, &e.FileSequence, b.Build())
	switch e.status {
	case ice.EntryStatusADDED:
		return w.Add(encoded)
	case ice.EntryStatusDELETED:
		return w.Delete(encoded)
	default:
		return w.Existing(encoded)
	}
}
