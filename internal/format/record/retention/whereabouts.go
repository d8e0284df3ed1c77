package retention

// State says where the value of one version is now. Other versions with the same bytes do not affect it.
type State string

// The states of a version.
const (
	Readable State = "readable"
	// Evicted means that a read fetches the value from the archive.
	Evicted State = "evicted"
	// Erased means that a record has shredded the value's data key, or has disposed of its block.
	Erased State = "erased"
	// WrittenOff means that a record has accepted the loss of the value's data key.
	WrittenOff State = "writtenOff"
	// Missing is damage: the value's bytes or its data key are gone, and no record accounts for that.
	Missing State = "missing"
	// Unchecked means that the value is encrypted, and that this copy of the vault was never given its data key.
	Unchecked State = "unchecked"
)

// Whereabouts is the state of a version, with its reason.
type Whereabouts struct {
	State State `json:"state"`
	// By is the record that erased the value or wrote it off. It is nil in the other states.
	By *ErasedError `json:"by,omitempty"`
	// Cause says why the value is missing or unchecked.
	Cause string `json:"cause,omitempty"`
}

// Gone reports whether the value is erased, written off or missing.
func (w Whereabouts) Gone() bool { return w.By != nil || w.State == Missing }
