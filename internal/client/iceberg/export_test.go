package iceberg

import (
	"context"
	"errors"
	"io"
	"reflect"
)

// ReadTasks reads tasks into a struct type that is made at run time.
func ReadTasks(ctx context.Context, t *Table, tasks []Task, record reflect.Type, conditions ...Condition) (
	all []reflect.Value, err error,
) {
	for i := range tasks {
		f, err := t.Open(ctx, &tasks[i], t.Schema())
		if err != nil {
			return nil, err
		}
		r, err := openRecords(f, 0, record, conditions)
		for err == nil {
			v := reflect.New(record).Elem()
			if err = r.read(v); err == nil {
				all = append(all, v)
			}
		}
		if _ = f.Close(); !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	return all, nil
}

// BoundsOf is what a source of records plans with.
var BoundsOf = boundsOf
