// Package cli has what all graven commands share: settings, input and output, progress, signals,
// errors and exit codes. It does not open stores or contact servers; package target does that.
//
// An [App] is one run of the program. A command writes its result to standard output with [App.Print]
// or a [Listing], in the format that --output selects. It writes notes to standard error with
// [App.Talk]. Text from outside goes through [OneLine] first, so that it cannot control the terminal.
//
// A command returns its error and does not print it. [App.Finish] prints the error with advice and
// chooses the exit code. [Usage] makes an error a usage error, and [WithHint] sets its advice:
//
//	if len(argv) == 0 {
//		return cli.Usage("KEY is missing")
//	}
//	return a.Print(result, func(w io.Writer) { fmt.Fprintln(w, cli.OneLine(result.Name)) })
package cli
