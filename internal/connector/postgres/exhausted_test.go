package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestAnExhaustedServerRejectsNoRow(t *testing.T) {
	for e, want := range map[*pgconn.PgError]bool{
		{Code: "22003", Routine: "pg_strtoint32"}:       true,
		{Code: "54000", Routine: "index_form_tuple"}:    true,
		{Code: "2200H", Routine: "nextval_internal"}:    false,
		{Code: "54000", Routine: "GetNewTransactionId"}: false,
	} {
		if rejectsRow(e) != want {
			t.Errorf("%s in %s: want %t", e.Code, e.Routine, want)
		}
	}
}
