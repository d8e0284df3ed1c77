package notice

import (
	"slices"
	"strings"
)

// With returns an error that suggests these commands, and otherwise equals err. It is for a message that was made from
// text, such as a server's.
func With(err error, commands []Command) error {
	if err == nil || len(commands) == 0 {
		return err
	}
	return Reword(err, Notice{Text: err.Error(), Commands: commands})
}

// Replace returns an error that has other advice in the place of some that it wraps, and otherwise equals err.
func Replace(err error, old, other Notice) error {
	message := Of(err)
	i := slices.Index(message.Commands, old.Commands[0])
	if i < 0 {
		return err
	}
	message.Text = strings.Replace(message.Text, old.Text, other.Text, 1)
	message.Commands = slices.Replace(message.Commands, i, i+len(old.Commands), other.Commands...)
	return Reword(err, message)
}

// Reword returns an error that has this message, and otherwise equals err.
func Reword(err error, message Notice) error { return &reworded{message, err} }

type reworded struct {
	Notice
	cause error
}

func (e *reworded) Unwrap() error { return e.cause }
