package service

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/flink-go/flink-go/internal/engine/operators"
	"github.com/flink-go/flink-go/internal/transport/servicewire"
)

var errNoTime = errors.New("has no event time: set the field that the job's Timestamps reads, to a time other than " +
	"the Unix time 0")

// decodeChecked runs outside the task, so that a bad record fails its call and not the job.
func decodeChecked[T any](body string, check func(T) error) (any, error) {
	var records []T
	err := operators.Catch(func() (err error) {
		records, err = servicewire.DecodeRecords[T](strings.NewReader(body), false)
		for i, record := range records {
			if err := check(record); err != nil {
				return fmt.Errorf("record %d %w", i+1, err)
			}
		}
		return err
	})
	if err != nil && servicewire.CodeOf(err) == 0 {
		err = servicewire.Invalid.Because("%v", err)
	}
	return records, err
}

// Check says why the input would refuse a record, in words that follow "the record". It passes one of another type.
func (in *Input[T]) Check(record any) error {
	typed, ok := record.(T)
	if !ok {
		return nil
	}
	return in.check(typed)
}

// check refuses a record without a time, which would be acknowledged and then dropped as late. Its ID would then make
// a duplicate of its corrected copy.
func (in *Input[T]) check(record T) error {
	if in.ID != nil && in.ID(record) == "" {
		return errors.New("has no ID")
	}
	for _, timestamps := range in.Timestamps() {
		if err := checkTime(record, timestamps); err != nil {
			return err
		}
	}
	return nil
}

func checkTime[T any](record T, timestamps any) (err error) {
	defer func() {
		cause := recover()
		if cause != nil {
			err = fmt.Errorf("has no event time, because Timestamps panics: %v", cause)
		}
	}()
	var at time.Time
	switch f := timestamps.(type) {
	case func(T) time.Time:
		at = f(record)
	case func(*T) int64:
		at = time.UnixMilli(f(new(record)))
	default: // The time comes from the source.
		return nil
	}
	if at.IsZero() || at.UnixMilli() == 0 {
		return errNoTime
	}
	return nil
}
