//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// terminal is flink-go sql on a pseudo-terminal.
type terminal struct {
	t    *testing.T
	keys *os.File
	cmd  *exec.Cmd

	mu     sync.Mutex
	unread string
}

func startShell(t *testing.T, home string, args ...string) *terminal {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	must(err)
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	must(errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0),
		unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 12, Col: 400})))
	screen, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	s := &terminal{t: t, keys: os.NewFile(uintptr(fd), "terminal")}
	s.cmd = exec.CommandContext(t.Context(), filepath.Join(binDir, "flink-go"), append([]string{"sql"}, args...)...)
	s.cmd.Dir, s.cmd.Env = home, append(os.Environ(), "HOME="+home, "FLINK_CONF_DIR="+home, "TERM=xterm")
	s.cmd.Stdin, s.cmd.Stdout, s.cmd.Stderr = screen, screen, screen
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(errors.Join(s.cmd.Start(), screen.Close()))
	var reading sync.WaitGroup
	reading.Go(func() {
		for buf := make([]byte, 1<<16); ; {
			n, err := s.keys.Read(buf)
			if err != nil {
				return
			}
			s.mu.Lock()
			s.unread += strings.ReplaceAll(string(buf[:n]), "\r", "")
			s.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		_ = s.keys.Close()
		reading.Wait()
	})
	s.expect(`Flink SQL> `)
	return s
}

// expect waits for output that matches, and returns the last group of the match.
func (s *terminal) expect(pattern string) (group string) {
	s.t.Helper()
	re := regexp.MustCompile(`(?s)` + pattern)
	err := poll(patience, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		at := re.FindStringSubmatchIndex(s.unread)
		if at == nil {
			return fmt.Errorf("no %s in:\n%q", pattern, s.unread[max(len(s.unread)-3000, 0):])
		}
		group, s.unread = s.unread[at[len(at)-2]:at[len(at)-1]], s.unread[at[1]:]
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return group
}

func (s *terminal) press(keys string) {
	s.t.Helper()
	if _, err := s.keys.WriteString(keys); err != nil {
		s.t.Fatal(err)
	}
}

// ask types, and waits for an answer and the next prompt.
func (s *terminal) ask(keys, pattern string) string {
	s.t.Helper()
	s.press(keys)
	group := s.expect(pattern)
	s.expect(`Flink SQL> `)
	return group
}

func (s *terminal) quit(keys string) {
	s.t.Helper()
	s.press(keys)
	if err := s.cmd.Wait(); err != nil {
		s.t.Errorf("the shell has ended with %v", err)
	}
}

const (
	endlessTable = "CREATE TABLE ticks (k INT, pad STRING) WITH ('connector' = 'datagen', 'rows-per-second' = '500',\r" +
		"\t'fields.k.min' = '1', 'fields.k.max' = '20');\r"
	liveQuery = "SELECT k, COUNT(*) AS n FROM ticks GROUP BY k;\r"
)

// watch runs an endless query until its live table has all rows, and cancels it.
func (s *terminal) watch() {
	s.t.Helper()
	s.press(liveQuery)
	s.expect(`20 rows \(3 shown\) so far[^\n]*\n\x1b\[10A\x1b\[J┌─`)
	s.ask("\x03", `\x1b\[J┌[─┬]+┐\n│ +k │ +n │\n│ INT │ BIGINT │\n├[─┼]+┤\n(│ +\d+ │ +\d+ │\n){20}└[─┴]+┘\n`+
		`20 rows when the query stopped\nCanceled`)
}

func TestSQLShell(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	s := startShell(t, home)
	s.ask(endlessTable+"SHOW TABLES;\r", `│ ticks +│`)
	s.ask("DESC ti\t;\r", `│ pad +│ STRING`)
	s.ask("SELECT nope\rFROM ticks; SELECT 'not run';\r", `<input>:1:8: unknown column nope`)
	s.ask("SELECT 'never\r\x03", `\^C`)
	s.ask("SELECT 'a;b' || -- why;\r  '\u4e16\u754c' AS x;\r", `│ a;b\x{4e16}\x{754c} +│\n└─+┘\n1 row`)
	numbers := "n\n" + strings.Repeat("7\n", 50)
	if err := os.WriteFile(filepath.Join(home, "numbers.csv"), []byte(numbers), 0o600); err != nil {
		t.Fatal(err)
	}
	s.ask("SELECT * FROM 'nu\t;\r", `50 rows \(10 shown\)\nTo see everything, enter FORMAT full`)
	s.ask("format full\rSELECT * FROM 'numbers.csv'; FORMAT table;\r", `(\| 7 \|\n){50}\+-+\+\n50 rows`)
	s.watch()
	s.ask("CREATE TABLE s (a INT) WITH ('connector' = 'jdbc', 'password' = 'hunter2'); SELECT 6 * 7;\r", `│ +42 │`)
	s.quit("quit\r")

	history, err := os.ReadFile(filepath.Join(home, ".flink-go-sql-history"))
	if text := string(history); err != nil || strings.Contains(text, "hunter2") || strings.Contains(text, "not run") ||
		!strings.Contains(text, "SELECT nope FROM ticks;\n") {
		t.Errorf("%v; the history is:\n%s", err, text)
	}
	s = startShell(t, home)
	s.ask("\x1b[A\x1b[D0\r", `│ +420 │`) // up, left
	s.quit("\x04")
}

func TestSQLShellOnACluster(t *testing.T) {
	t.Parallel()
	c := startSessionWith(t, 2, "")
	s := startShell(t, c.dir, "-m", c.rest)
	s.ask(endlessTable+"SELECT 6 * 7;\r", `│ +42 │`)
	s.watch()
	c.awaitFreeSlots(2)

	// A query whose job starts again must not go on as if nothing had happened.
	s.press("SELECT k FROM ticks;\r")
	s.expect(`│ +\d+ │\n`)
	var jobs struct{ Jobs []struct{ ID, Status string } }
	if err := c.read("/jobs", &jobs); err != nil {
		t.Fatal(err)
	}
	for _, j := range jobs.Jobs {
		if j.Status == "RUNNING" {
			_, _, _ = get(context.Background(), "PATCH", c.rest+"/jobs/"+j.ID+"/rescaling?parallelism=2")
		}
	}
	s.ask("", `has restarted, and would repeat or lose rows`)
	c.awaitFreeSlots(2)

	s.ask("SHOW JOBS;\r", `│ SELECT k FROM ticks +│`)
	s.ask("CREATE TABLE nowhere (k INT) WITH ('connector' = 'blackhole'); SHOW TABLES;\r", `2 rows`)
	for _, stop := range [][2]string{{"", `│ OK +│`}, {" WITH SAVEPOINT WITH DRAIN", `savepoints/savepoint-`}} {
		c.job = s.ask("INSERT INTO nowhere SELECT k FROM ticks;\r", `JobID ([0-9a-f]{32})`)
		if err := poll(patience, func() error { _, err := c.lastCheckpoint(); return err }); err != nil {
			t.Fatal(err)
		}
		s.ask("SHOW JOBS;\r", c.job+` │ insert-into_nowhere +│ RUNNING`)
		s.ask("STOP JOB '"+c.job+"'"+stop[0]+";\r", stop[1])
		c.awaitFreeSlots(2)
	}
	s.quit("exit;\r")
}
