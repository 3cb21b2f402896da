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
func decodeChecked[T any](body string, check func(T) (emits bool, _ error)) (any, error) {
	var emitted []T
	err := operators.Catch(func() error {
		records, err := servicewire.DecodeRecords[T](strings.NewReader(body), false)
		emitted = records[:0]
		for i, record := range records {
			emits, err := check(record)
			if err != nil {
				return fmt.Errorf("record %d %w", i+1, err)
			} else if emits {
				emitted = append(emitted, record)
			}
		}
		return err
	})
	if err != nil && servicewire.CodeOf(err) == 0 {
		err = servicewire.Invalid.Because("%v", err)
	}
	return emitted, err
}

// Check is a plan.InputCheck. Its error follows the words "the record". It passes a record of another type.
func (in *Input[T]) Check(record any) (emits bool, _ error) {
	typed, ok := record.(T)
	if !ok {
		return true, nil
	}
	return in.check(typed)
}

// check refuses a record that would be acknowledged, and then dropped as late for its lack of a time. If filters would
// drop it first, it is not emitted, because its ID would make a duplicate of its corrected copy.
func (in *Input[T]) check(record T) (emits bool, _ error) {
	if in.ID != nil && in.ID(record) == "" {
		return false, errors.New("has no ID")
	}
	paths, lacksTime := in.Timestamps(), false
	for _, path := range paths {
		if err := checkTime(record, path.Timestamps); err != nil {
			passes, _ := filter(record, path.Filters)
			if passes {
				return false, err
			}
			lacksTime = true
		}
	}
	if !lacksTime || in.ID == nil {
		return true, nil
	}
	for _, path := range paths {
		passes, err := filter(record, path.Filters)
		if passes || err != nil { // The filter's error policy decides about a record that makes it panic.
			return true, nil //nolint:nilerr // The job reports that error.
		}
	}
	return false, nil
}

func filter[T any](record T, filters []any) (passes bool, _ error) {
	err := operators.Catch(func() error {
		for _, f := range filters {
			keeps, _ := apply[bool](f, record)
			if !keeps {
				return nil
			}
		}
		passes = true
		return nil
	})
	return passes, err
}

func checkTime[T any](record T, timestamps any) (err error) {
	defer func() {
		cause := recover()
		if cause != nil {
			err = fmt.Errorf("has no event time, because Timestamps panics: %v", cause)
		}
	}()
	at, isTime := apply[time.Time](timestamps, record)
	millis, isNumber := apply[int64](timestamps, record)
	if isNumber {
		at = time.UnixMilli(millis)
	}
	if (isTime || isNumber) && (at.IsZero() || at.UnixMilli() == 0) {
		return errNoTime
	}
	return nil
}

// apply calls a function that takes a record, or a pointer to it, and returns an R. It reports false for any other.
func apply[R, T any](function any, record T) (result R, ok bool) {
	switch f := function.(type) {
	case func(T) R:
		return f(record), true
	case func(*T) R:
		return f(new(record)), true
	}
	return result, false
}
