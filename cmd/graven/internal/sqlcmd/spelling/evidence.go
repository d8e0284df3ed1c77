package spelling

import "math/bits"

// Example is a value of a file, for a message.
type Example struct {
	Line int // 0: there is none
	Text string
}

// Keep replaces e with other if that comes first in the file.
func (e *Example) Keep(other Example) {
	if e.Line == 0 || other.Line < e.Line {
		*e = other
	}
}

// Evidence collects what the values of one column say about up to three conventions. The zero value is ready.
type Evidence struct {
	Valid int // values that some convention reads

	conventions int
	invalid     [3]Example
	differ      [3][3]Example
	traits      [3][16]Example
}

// Add notes how each convention reads a value. An empty reading means that it does not.
func (e *Evidence) Add(value Example, readings []string, traits []Traits) {
	e.conventions = len(readings)
	valid := false
	for i, reading := range readings {
		if reading == "" {
			e.invalid[i].Keep(value)
			continue
		}
		valid = true
		for t := uint16(traits[i]); t != 0; t &= t - 1 {
			e.traits[i][bits.TrailingZeros16(t)].Keep(value)
		}
		for j, other := range readings[:i] {
			if other != "" && other != reading {
				e.differ[j][i].Keep(value)
			}
		}
	}
	if valid {
		e.Valid++
	}
}

// Fitting returns the conventions that read every value.
func (e *Evidence) Fitting() (list []int) {
	for i := range max(e.conventions, 1) {
		if e.invalid[i].Line == 0 {
			list = append(list, i)
		}
	}
	return list
}

// Invalid returns the first value that a convention does not read.
func (e *Evidence) Invalid(convention int) Example { return e.invalid[convention] }

// Misfit returns the value with which the last of the conventions has failed.
func (e *Evidence) Misfit() (last Example) {
	for _, bad := range e.invalid {
		if bad.Line > last.Line {
			last = bad
		}
	}
	return last
}

// Ambiguity returns the first value that two fitting conventions read differently.
func (e *Evidence) Ambiguity() (first Example) {
	fitting := e.Fitting()
	for _, i := range fitting {
		for _, j := range fitting {
			if e.differ[i][j].Line > 0 {
				first.Keep(e.differ[i][j])
			}
		}
	}
	return first
}

// With returns the first value that has one trait under a convention.
func (e *Evidence) With(convention int, trait Traits) Example {
	return e.traits[convention][bits.TrailingZeros16(uint16(trait))]
}
