package retention

// KeyState says whether the values under a data key can be read, or why not.
type KeyState string

// The states of data keys.
const (
	KeyReadable KeyState = "readable"
	// KeyLocked is in the keyring, but the passphrase or external key that opens the keyring was not available.
	KeyLocked KeyState = "locked"
	KeyErased KeyState = "erased"
	// KeyErasedLater was shredded by a record that this ledger lacks.
	KeyErasedLater KeyState = "erasedLater"
	// KeyWrittenOff is missing, and a record says so.
	KeyWrittenOff KeyState = "writtenOff"
	// KeyMissing is not in the keyring, or is damaged there.
	KeyMissing KeyState = "missing"
)

// Inventory counts the data keys of a vault by their state on one machine.
type Inventory struct {
	Seq         uint64   `json:"seq"` // the last record that it covers
	Readable    KeyCount `json:"readable"`
	Locked      KeyCount `json:"locked"`
	Erased      KeyCount `json:"erased"`
	ErasedLater KeyCount `json:"erasedLater"`
	WrittenOff  KeyCount `json:"writtenOff"`
	Missing     KeyCount `json:"missing"`
	// PseudonymKey is the state of the key that turns data subjects into pseudonyms. That key has no values, and is in no
	// count. The state is empty if the vault has no encrypted class.
	PseudonymKey KeyState `json:"pseudonymKey,omitempty"`
	// ValuesCounted says whether the log was read. Otherwise the counts have only data keys and classes.
	ValuesCounted bool `json:"valuesCounted"`
}

// Of returns the count of a state. An unknown state counts as missing.
func (i *Inventory) Of(s KeyState) *KeyCount {
	switch s {
	case KeyReadable:
		return &i.Readable
	case KeyLocked:
		return &i.Locked
	case KeyErased:
		return &i.Erased
	case KeyErasedLater:
		return &i.ErasedLater
	case KeyWrittenOff:
		return &i.WrittenOff
	default:
		return &i.Missing
	}
}

// Incomplete reports whether a key is missing that no record accounts for.
func (i *Inventory) Incomplete() bool { return i.Missing.DataKeys > 0 || i.PseudonymKey == KeyMissing }

// KeyCount describes the data keys in one state. For readable and locked keys it has no record and no names.
type KeyCount struct {
	DataKeys uint64 `json:"dataKeys"`
	// Values counts all stored versions, including the metadata of objects and the reasons for changes.
	Values uint64 `json:"values"`
	First  uint64 `json:"firstRecord,omitempty"` // that wrote one of the values
	// Each list is sorted and has at most [MaxListed] names. More says that names were left out.
	Classes []string `json:"classes,omitempty"`
	Tables  []string `json:"tables,omitempty"`
	Keys    []string `json:"keys,omitempty"`
	More    bool     `json:"more,omitempty"`
	// Cause says why the keyring could not be opened, or names its first damaged file.
	Cause string `json:"cause,omitempty"`
	// Err is why the keyring could not be opened. A server does not send it.
	Err error `json:"-"`
}
