package sql

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/sql/sqlstate"
)

// tell says something beside the answer, if the client wants to hear it. severity is NOTICE or WARNING.
func (s *Session) tell(severity string, what *sqlstate.Error) {
	least := strings.ToLower(s.settings["client_min_messages"])
	if s.Notify != nil && least != "error" && (least != "warning" || severity == "WARNING") {
		s.Notify(severity, what)
	}
}

// warn tells that something did nothing.
func (s *Session) warn(code, text string) { s.tell("WARNING", sqlstate.New(code, "%s", text)) }

// duplicateCodes say that an object already exists.
var duplicateCodes = []string{sqlstate.DuplicateColumn, sqlstate.DuplicateObject, sqlstate.DuplicateTable, duplicateSchema}

// unless gives an error back, or with IF EXISTS and IF NOT EXISTS only tells it.
func (s *Session) unless(optional bool, err error) error {
	e := (*sqlstate.Error)(nil)
	if !optional || !errors.As(err, &e) {
		return err
	}
	code := e.Code
	if !slices.Contains(duplicateCodes, code) {
		code = sqlstate.Success
	}
	s.tell("NOTICE", sqlstate.New(code, "%s, skipping", e.Message))
	return nil
}

// cascaded tells what has gone because something else was dropped.
func (s *Session) cascaded(list []string) {
	if len(list) == 0 {
		return
	}
	for i, what := range list {
		list[i] = "drop cascades to " + what
	}
	n := sqlstate.New(sqlstate.Success, "%s", list[0])
	if len(list) > 1 {
		n.Message, n.Detail = fmt.Sprintf("drop cascades to %d other objects", len(list)), strings.Join(list, "\n")
	}
	s.tell("NOTICE", n)
}
