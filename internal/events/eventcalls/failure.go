package eventcalls

// Cause is the kind of a vault's error, as far as the sender of events must know it.
type Cause uint8

const (
	// General failures would meet any events, and do not end by themselves.
	General Cause = iota
	// Temporary failures may end.
	Temporary
	// Refused may be due to some of the events.
	Refused
	// Denied is [Refused] by a rule of the vault, which may be about the class.
	Denied
	// Stale means that the stream's settings have changed.
	Stale
	// UsedID means that the id was used for another request.
	UsedID
	// UsedKey means that a key of a batch is taken.
	UsedKey
)

// Failure explains the error of a vault.
type Failure struct {
	Err   error
	Cause Cause
	// Unknown is set if the transaction may be in the log.
	Unknown bool
	Seq     uint64 // the record that has used the id
}
