package mysqltable

import (
	"context"
	"errors"
	"strings"

	"github.com/flink-go/flink-go/internal/connector/mysql"
	"github.com/flink-go/flink-go/internal/sql/connect"
)

func (j *jdbc) spare(all []*connect.Captured) { j.Spared = all }

// admit refuses a session in which the table is one that the job captures.
func (j *jdbc) admit(ctx context.Context, conn *mysql.Conn) error {
	for _, captured := range j.Spared {
		source, ok := captured.Source.(*cdc)
		if !ok || !source.readsLog() || captured.Selects == nil && !j.isNamedIn(captured, source, true) {
			continue
		}
		id, err := conn.Identify(ctx)
		admit := func(table string) error {
			return captured.Admit(id.Server, table, func() (bool, error) {
				return conn.WritesTo(ctx, id, source.config.Settings)
			})
		}
		switch {
		case err != nil:
		case j.isNamedIn(captured, source, id.FoldsNames):
			err = admit(j.schema + "." + j.name)
		case captured.Selects != nil:
			err = j.admitCascades(ctx, conn, id, captured, admit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// admitCascades refuses a mirror's table whose foreign keys would change a captured one.
func (j *jdbc) admitCascades(
	ctx context.Context, conn *mysql.Conn, id mysql.Identity, captured *connect.Captured, admit func(table string) error,
) error {
	// MariaDB opens all its tables to list foreign keys, so only the source's own server is asked for them.
	if err := admit(j.name); !errors.Is(err, connect.ErrOwnSource) {
		return err
	}
	children, err := conn.CascadesOf(ctx, id, j.schema, j.name)
	for _, child := range children {
		if captured.Selects(child[0], child[1]) {
			return admit(child[0] + "." + child[1] + " (reached through a foreign key)")
		}
	}
	return err
}

func (j *jdbc) isNamedIn(captured *connect.Captured, source *cdc, foldsNames bool) bool {
	s := source.selection
	switch {
	case captured.Selects != nil:
		return captured.Selects(j.schema, j.name)
	case s.Matches != nil:
		return s.Matches(j.schema, j.name) || foldsNames && s.Matches(strings.ToLower(j.schema), strings.ToLower(j.name))
	case foldsNames:
		return strings.EqualFold(s.Database, j.schema) && strings.EqualFold(s.Name, j.name)
	}
	return s.Database == j.schema && s.Name == j.name
}
