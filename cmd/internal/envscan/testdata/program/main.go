// Command program reads environment variables in the usual ways.
package main

import "os"

var global = os.Getenv("IN_GLOBAL")

type config struct {
	Port int `env:"IN_TAG,required"`
}

var settings any = &config{}

func inlined(name string) string { return os.Getenv(name) }

//go:noinline
func helper(required bool, name string) string {
	value, ok := os.LookupEnv(name)
	if !ok && required {
		panic(name)
	}
	return value
}

//go:noinline
func outer(name string) int { return len(helper(false, name)) }

//go:noinline
func show(text string) { println(text) }

//go:noinline
func run(build func()) { build() }

func main() {
	run(func() {
		show(os.Getenv("DIRECT"))
		show(os.Getenv("A"))
		show(os.Getenv("SEVEN_7") + global)
		show(inlined("INLINED"))
		show(helper(true, "THROUGH_HELPER"))
		println(outer("THROUGH_TWO_HELPERS"), settings)
		show(os.ExpandEnv("${EXPANDED}/data"))
		show("USER")               // only looks like a variable
		println(os.UserCacheDir()) // reads variables, but is library code
	})
}
