// Package failure has the errors of models, tools and HTTP requests, and describes panics.
package failure

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"

	"manes/abi"
)

// The errors are documented in package manes.
var (
	Denied      = errors.New("denied")
	Budget      = errors.New("over budget")
	Invalid     = errors.New("invalid")
	Malformed   = errors.New("malformed answer")
	Failed      = errors.New("failed")
	Unavailable = errors.New("unavailable")
)

// cases are the errors by the names that the WIT interfaces give them.
var cases = map[string]error{
	"Denied": Denied, "Budget": Budget, "Invalid": Invalid, "Malformed": Malformed, "Failed": Failed,
	"Unavailable": Unavailable,
}

// Of returns the error of a WIT interface as one of these errors with a text. It returns all others unchanged.
func Of(err error) error {
	if name, text, ok := abi.Case(err); ok && cases[name] != nil {
		return fmt.Errorf("%w: %v", cases[name], text)
	}
	return err
}

// traceMax limits the stack of a panic, because the host keeps 4 KiB of standard error.
const traceMax = 3000

// Panic writes the stack of a panic to standard error, and describes the panic with its place in the source.
// Call it in the deferred function that recovers.
func Panic(reason any) error {
	text := fmt.Sprint(reason)
	if err, ok := reason.(error); ok {
		text = fmt.Sprintf("%T: %v", err, err)
	}
	counters := make([]uintptr, 64)
	frames := runtime.CallersFrames(counters[:runtime.Callers(3, counters)])
	module, place := "", ""
	if info, ok := debug.ReadBuildInfo(); ok {
		module = info.Main.Path
	}
	trace, isPlaced := fmt.Sprintf("panic: %.400s\n", text), false
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		// The panic can come from a package that the author's code called.
		own := module != "" && isIn(module, frame)
		if !isPlaced && (own || place == "" && !isIn("runtime", frame)) {
			place, isPlaced = fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line), own
		}
		// The SDK calls the author's code through this package.
		if isPlaced && isIn("manes/abi", frame) {
			break
		}
		if len(trace) < traceMax && (own || !isIn("runtime", frame) && !isIn("reflect", frame) && !isIn("manes", frame)) {
			file := strings.TrimPrefix(frame.File, module+"/")
			trace += fmt.Sprintf("    at %s (%s:%d)\n", frame.Function, file, frame.Line)
		}
	}
	fmt.Fprint(os.Stderr, trace)
	return fmt.Errorf("panic: %s (%s)", text, place)
}

// isIn reports whether a function belongs to a package, or to one below it.
func isIn(path string, frame runtime.Frame) bool {
	return strings.HasPrefix(frame.Function, path+".") || strings.HasPrefix(frame.Function, path+"/")
}
