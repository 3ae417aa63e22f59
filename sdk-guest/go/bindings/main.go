// Command bindings writes the Go side of WIT interfaces. `manes build` runs it in a project with a folder
// `wit`:
//
//	go run manes/bindings -wit world.json -world component -out .manes/sdk/go/wit
//
// Each interface becomes a package below the folder of -out: `local:words/api` becomes
// `manes/wit/local/words/api`, with its types. If a world imports the interface, the package also has its
// functions.
//
// With `-component FOLDER -author PACKAGE` it also writes the main package of a capability, which exports the
// functions of the author's package.
//
// `-all -root manes/internal/wit -out internal/wit` writes the packages of the SDK itself.
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

type options struct {
	wit, world, root, out, component, author string
	all                                      bool
}

func main() {
	var o options
	flag.StringVar(&o.wit, "wit", "", "a resolved WIT package in JSON")
	flag.StringVar(&o.world, "world", "component", "the world of the component")
	flag.StringVar(&o.root, "root", "manes/wit", "the import path of -out")
	flag.StringVar(&o.out, "out", "", "the folder for the packages of the interfaces, which is replaced")
	flag.StringVar(&o.component, "component", "", "the folder for the main package of a capability")
	flag.StringVar(&o.author, "author", "", "the import path of the author's package")
	flag.BoolVar(&o.all, "all", false, "write the interfaces of the SDK, and only those of -world")
	flag.Parse()
	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "manes/bindings:", err)
		os.Exit(1)
	}
}

func run(o options) error {
	wit, err := readWIT(o.wit)
	if err != nil {
		return err
	}
	var worlds []string
	if o.all {
		worlds = []string{o.world}
	}
	files := map[string]string{}
	generator := &generator{wit: wit, root: o.root}
	written := func(of *iface) bool { return o.all || !inSDK(wit.id(of)) }
	// A project can have several components, so the packages are those of all worlds. An interface that any world
	// imports gets its functions. The others have only types.
	for _, of := range wit.exported(worlds...) {
		if written(of) {
			if err := generator.types(of, filepath.Join(o.out, generator.folder(of)), files); err != nil {
				return err
			}
		}
	}
	for _, of := range wit.imported(worlds...) {
		if written(of) {
			if err := generator.imported(of, filepath.Join(o.out, generator.folder(of)), files); err != nil {
				return err
			}
		}
	}
	if o.component != "" {
		exports := slices.DeleteFunc(wit.exported(o.world), func(of *iface) bool { return !written(of) })
		if err := generator.component(exports, o.author, filepath.Join(o.component, "main.go"), files); err != nil {
			return err
		}
	}
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// inSDK reports whether the SDK has an interface already.
func inSDK(id string) bool {
	packages := []string{
		"manes:agent/", "manes:calls/", "manes:flow/", "manes:http/", "manes:llm/", "manes:memory/", "manes:schedule/",
		"manes:tools/", "wasi:",
	}
	return slices.ContainsFunc(packages, func(name string) bool { return strings.HasPrefix(id, name) })
}
