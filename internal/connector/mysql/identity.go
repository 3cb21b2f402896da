package mysql

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
)

// Identity is what a server says about itself.
type Identity struct {
	Server     string // Copies of one machine or container may have the same.
	FoldsNames bool   // The case of a table's name does not count.
	uuid       string // "" in MariaDB
}

// Identify asks the server of a session who it is.
func (c *Conn) Identify(ctx context.Context) (Identity, error) {
	rows, err := c.Rows(ctx, `SHOW GLOBAL VARIABLES WHERE Variable_name IN ('server_uuid', 'server_uid', 'server_id',
		'hostname', 'port', 'datadir', 'lower_case_table_names')`)
	if err != nil {
		return Identity{}, fmt.Errorf("identify the server: %w", err)
	}
	all := map[string]string{}
	for _, row := range rows {
		all[row[0]] = row[1]
	}
	return Identity{fmt.Sprint(all), all["lower_case_table_names"] != "0", all["server_uuid"]}, nil
}

// WritesTo reports whether the server of some settings is that of the session, whose identity is own, or its replica.
func (c *Conn) WritesTo(ctx context.Context, own Identity, s Settings) (bool, error) {
	other, err := Connect(ctx, s)
	if err != nil {
		return false, err
	}
	defer other.Close()
	id, err := other.Identify(ctx)
	switch {
	case err != nil:
		return false, err
	case id == own:
		return c.seesLocksOf(ctx, other)
	case id.uuid == "" || own.uuid == "":
		return false, nil
	}
	return other.replicates(ctx, own.uuid)
}

// CascadesOf returns the database and the name of each table that foreign keys can change after a write to a table.
func (c *Conn) CascadesOf(ctx context.Context, own Identity, schema, name string) ([][2]string, error) {
	keys, err := c.Rows(ctx, `SELECT unique_constraint_schema, referenced_table_name, constraint_schema, table_name
		FROM information_schema.referential_constraints
		WHERE delete_rule IN ('CASCADE', 'SET NULL') OR update_rule IN ('CASCADE', 'SET NULL')`)
	if err != nil {
		return nil, fmt.Errorf("list the foreign keys: %w", err)
	}
	same := func(a, b string) bool { return a == b || own.FoldsNames && strings.EqualFold(a, b) }
	reached := [][2]string{{schema, name}}
	for i := 0; i < len(reached); i++ {
		for _, key := range keys {
			child := [2]string(key[2:])
			if same(key[0], reached[i][0]) && same(key[1], reached[i][1]) && !slices.Contains(reached, child) {
				reached = append(reached, child)
			}
		}
	}
	return reached[1:], nil
}

// seesLocksOf tells a server from its copies. The lock ends with the other session.
func (c *Conn) seesLocksOf(ctx context.Context, other *Conn) (bool, error) {
	name := QuoteText("flink-go " + rand.Text())
	if err := other.Exec(ctx, "DO GET_LOCK("+name+", 0)"); err != nil {
		return false, err
	}
	holder, err := c.Rows(ctx, "SELECT IS_USED_LOCK("+name+")")
	return err == nil && holder[0][0] != "", err
}

func (c *Conn) replicates(ctx context.Context, uuid string) (bool, error) {
	const syntaxError = 1064
	channels, err := c.Rows(ctx, "SHOW REPLICA STATUS")
	if Code(err) == syntaxError { // The server is older than 8.0.22.
		channels, err = c.Rows(ctx, "SHOW SLAVE STATUS")
	}
	// The first column is the state of the connection, which is empty once that is stopped.
	follows := func(row []string) bool { return row[0] != "" && slices.Contains(row, uuid) }
	return slices.ContainsFunc(channels, follows), err
}
