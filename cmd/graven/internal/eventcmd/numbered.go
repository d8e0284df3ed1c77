package eventcmd

// Some loggers count their files upwards, as in app.1.log and app.2.log, and point a link at the newest. Such a number may also be
// that of a worker, so only the files that the link has passed belong to the log.

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// maxPassed bounds how far a link may have moved. A greater step is more likely that to another process id.
const maxPassed = 1000

// passedNames returns the earlier target of a link. If the two targets differ only in one number, it adds the names between them.
func passedNames(before, now string) []string {
	if before == "" || before == now {
		return nil
	}
	names := []string{before}
	for _, run := range digitRun.FindAllStringIndex(filepath.Base(before), -1) {
		offset := len(before) - len(filepath.Base(before))
		head, digits, tail := before[:offset+run[0]], before[offset+run[0]:offset+run[1]], before[offset+run[1]:]
		first, _ := strconv.Atoi(digits) // a number that is too long leads nowhere
		var between []string
		for n := first + 1; n <= first+maxPassed; n++ {
			number := strconv.Itoa(n)
			for len(number) < len(digits) {
				number = "0" + number
			}
			if head+number+tail == now {
				return append(names, between...)
			}
			between = append(between, head+number+tail)
		}
	}
	return names
}

// withPassed adds the files that the link has passed since the last round.
func (n logNames) withPassed(files []rotated) []rotated {
	for _, name := range passedNames(n.previous, linkTarget(n.path)) {
		info, err := os.Stat(name)
		if err == nil && info.Mode().IsRegular() && !slices.ContainsFunc(files, func(r rotated) bool { return os.SameFile(r.info, info) }) {
			files = append(files, rotated{name: name, info: info})
		}
	}
	return files
}
