package process

import "path/filepath"

// StdoutFiles names the files in the log directory that may hold the standard output of this launcher's workers, oldest
// first.
func (l *Launcher) StdoutFiles() (names []string) {
	l.outputs.mu.Lock()
	defer l.outputs.mu.Unlock()
	for _, o := range l.outputs.kept {
		base := filepath.Base(o.base)
		names = append(names, base+".out"+rotatedSuffix, base+".out")
	}
	return names
}
