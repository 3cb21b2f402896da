// Command computed builds the names of its variables and files.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/viper"
)

func main() {
	viper.SetEnvPrefix("shop")
	viper.SetEnvKeyReplacer(strings.NewReplacer(".", "_", "-", "_"))
	viper.AutomaticEnv()
	viper.SetDefault("min-amount", 3)
	fmt.Println(viper.GetInt("port"), viper.GetString("db.host"), viper.GetString("user"))
	for i, region := range os.Args {
		fmt.Println(os.Getenv("LIMIT_"+strings.ToUpper(region)), os.Getenv(fmt.Sprintf("SHARD_%d", i)))
	}
	for _, name := range []string{"FROM_TABLE", "ALSO_THERE"} {
		fmt.Println(os.Getenv(name))
	}
	fmt.Println(os.ReadFile("rules.json"))
	fmt.Println(os.Open(*flag.String("rates", "rates.csv", "")))
	fmt.Println(os.ReadFile(filepath.Join(filepath.Dir(os.Args[0]), "near.txt")))
	fmt.Println(time.Now().Hour())
}
