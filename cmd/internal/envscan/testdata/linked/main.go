// Command linked has viper's code, as each job does, but does not call it.
package main

import (
	"fmt"
	"os"

	"github.com/spf13/viper"
)

var kept any = (*viper.Viper).AutomaticEnv

func main() {
	fmt.Fprintf(os.Stdout, "SHOP %v", kept)
}
