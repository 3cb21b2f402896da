// Command crosscheck type-checks the module in the current directory, with its tests, for other platforms:
//
//	crosscheck darwin/arm64 linux/arm64
package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/flink-go/flink-go/tools/internal/load"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: crosscheck OS/ARCH...")
		os.Exit(2)
	}
	for _, platform := range os.Args[1:] {
		goos, goarch, _ := strings.Cut(platform, "/")
		if _, err := load.Module(".", true, "GOOS="+goos, "GOARCH="+goarch); err != nil {
			fmt.Fprintf(os.Stderr, "%s:\n%v\n", platform, err)
			os.Exit(1)
		}
	}
}
