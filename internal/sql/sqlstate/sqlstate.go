// Package sqlstate names what can go wrong in SQL, as PostgreSQL does: by a code of five characters, which
// programs look at, and a sentence for people.
package sqlstate

import (
	"errors"
	"fmt"

	"graven/internal/format/notice"
)

// Error is an error as a PostgreSQL client sees it.
type Error struct {
	Code    string // five characters, see below
	Message string
	Detail  string // what more there is to say; may be empty
	Hint    string // what to do; may be empty
	At      int    // the character of the statement that it is about, from 1; 0: none
	Where   string // what was being done, as the line of a COPY; may be empty
	Cause   error  // may be nil
	// What it is about, for programs: the table, and its column or its constraint; may be empty.
	Table, Column, Constraint string
	// Domain is the domain whose constraint is violated; may be empty. Outside the schema public, it and Table begin
	// with their schema and a dot.
	Domain string
	// Routine is the function of PostgreSQL that raises the error. It is set only where drivers act on it.
	Routine string

	advice []notice.Command // those of Hint
}

// The routines after whose errors drivers prepare a statement again.
const (
	ResultChanged    = "RevalidateCachedQuery"  // JDBC, asyncpg and postgres.js
	StatementMissing = "FetchPreparedStatement" // postgres.js
	ValueDoesNotFit  = "transformAssignedExpr"  // postgres.js
)

// Advise sets the hint, and keeps the commands that it suggests.
func (e *Error) Advise(hint notice.Notice) { e.Hint, e.advice = hint.Text, hint.Commands }

// Suggested implements [notice.Suggester].
func (e *Error) Suggested() []notice.Command { return append(notice.Commands(e.Cause), e.advice...) }

// From sets the error's routine.
func (e *Error) From(routine string) *Error {
	e.Routine = routine
	return e
}

// Of says which constraint of which table the error is about.
func (e *Error) Of(table, constraint string) *Error {
	e.Table, e.Constraint = table, constraint
	return e
}

func (e *Error) Error() string {
	text := e.Message
	if e.Detail != "" {
		text += ": " + e.Detail
	}
	if e.Hint != "" {
		text += "; " + e.Hint
	}
	if e.Where != "" {
		text += "; " + e.Where
	}
	return text + " (" + e.Code + ")"
}

func (e *Error) Unwrap() error { return e.Cause }

// SQLState returns the code, as errors of other clients of PostgreSQL do.
func (e *Error) SQLState() string { return e.Code }

// Of returns the code of an error; [Internal] if it has none.
func Of(err error) string {
	if e := (*Error)(nil); errors.As(err, &e) {
		return e.Code
	}
	return Internal
}

// New makes an error with a code.
func New(code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// The codes that this program uses, from appendix A of PostgreSQL's manual.
const (
	Success               = "00000" // of what is told and no error
	Warning               = "01000" // of a write with less protection
	FeatureNotSupported   = "0A000"
	CardinalityViolation  = "21000"
	DataException         = "22000"
	StringTooLong         = "22001"
	OutOfRange            = "22003"
	BadDatetime           = "22007"
	DatetimeOverflow      = "22008"
	DivisionByZero        = "22012"
	BadEscape             = "22025"
	InvalidParameter      = "22023"
	NullNotAllowed        = "22004"
	BadFrame              = "22013"
	BadLimit              = "2201W"
	BadOffset             = "2201X"
	BadText               = "22P02"
	BadBinary             = "22P03"
	BadCopy               = "22P04"
	BadBytes              = "22021"
	BadLogarithm          = "2201E"
	BadPower              = "2201F"
	BadRegexp             = "2201B"
	NotNullViolation      = "23502"
	ForeignKeyViolation   = "23503"
	UniqueViolation       = "23505"
	CheckViolation        = "23514"
	ActiveTransaction     = "25001"
	ReadOnlyTransaction   = "25006"
	NoTransaction         = "25P01"
	FailedTransaction     = "25P02"
	NoStatement           = "26000"
	BadAuthorization      = "28000"
	BadPassword           = "28P01"
	DependentObjects      = "2BP01"
	NoCursor              = "34000"
	NoDatabase            = "3D000"
	BadSavepoint          = "3B001"
	NoSchema              = "3F000"
	SerializationFailure  = "40001"
	Deadlock              = "40P01"
	Syntax                = "42601"
	InsufficientPrivilege = "42501"
	CannotCoerce          = "42846"
	Grouping              = "42803"
	Windowing             = "42P20"
	BadForeignKey         = "42830"
	BadColumnReference    = "42P10"
	BadRecursion          = "42P19"
	DatatypeMismatch      = "42804"
	IndeterminateType     = "42P18"
	WrongObjectType       = "42809"
	UndefinedColumn       = "42703"
	UndefinedFunction     = "42883"
	UndefinedTable        = "42P01"
	UndefinedParameter    = "42P02"
	UndefinedObject       = "42704"
	DuplicateColumn       = "42701"
	DuplicateTable        = "42P07"
	DuplicateAlias        = "42712"
	DuplicateObject       = "42710"
	AmbiguousColumn       = "42702"
	AmbiguousFunction     = "42725"
	BadTableDefinition    = "42P16"
	BadName               = "42602"
	LimitExceeded         = "54000"
	TooComplex            = "54001"
	TooManyColumns        = "54011"
	TooManyArguments      = "54023"
	DiskFull              = "53100"
	OutOfMemory           = "53200"
	TooManyConnections    = "53300"
	NotInState            = "55000"
	InvalidDefinition     = "42P17"
	SequenceLimit         = "2200H"
	Canceled              = "57014"
	Shutdown              = "57P01"
	ProtocolViolation     = "08P01"
	Unknown               = "08007" // whether the transaction was decided
	IOError               = "58030"
	Internal              = "XX000"
	DataCorrupted         = "XX001"
	IndexCorrupted        = "XX002"
)
