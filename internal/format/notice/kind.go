package notice

// Kind says what a warning is about. Its value is its name in JSON, and never changes. A hint has no kind, and neither has
// a warning from a server of 0.5.0.
type Kind string

// The kinds. docs/reference/commands.md describes them.
const (
	Anchors      Kind = "anchors"
	Backup       Kind = "backup"
	Capacity     Kind = "capacity" // half of a limit is used
	Clock        Kind = "clock"
	Cluster      Kind = "cluster"
	Copies       Kind = "copies" // erased data or a destroyed key may still exist in another place
	Disposal     Kind = "disposal"
	ExposedKey   Kind = "exposed-key" // other users can read a signing key
	Holds        Kind = "holds"       // a restore may have lost legal holds
	KeyBackup    Kind = "key-backup"
	KeyNotUsed   Kind = "key-not-used" // an exposed signing key has kept a check from writing
	Keyring      Kind = "keyring"
	MirrorKeys   Kind = "mirror-keys" // only the source of a mirror can save the data keys
	NoCosigner   Kind = "no-cosigner"
	NoReadLedger Kind = "no-read-ledger"
	OnlyReading  Kind = "only-reading" // a vault is read-only just because its caller opened it so
	OtherVault   Kind = "other-vault"  // another vault has the data subject
	PartialList  Kind = "partial-list"
	Plan         Kind = "plan"     // the request may turn out differently from its dry run
	Readable     Kind = "readable" // data of the subject that no shred reaches, or rows that stay past their upper limit
	ReadLedger   Kind = "read-ledger"
	Retention    Kind = "retention"
	Revocation   Kind = "revocation" // a time stamp lacks revocation data
	Safeguard    Kind = "safeguard"
	Signer       Kind = "signer" // the signer refuses the vault
	TimeStamps   Kind = "time-stamps"
	UnbackedKeys Kind = "unbacked-keys"
	Unsearched   Kind = "unsearched" // a place that may have the data subject was not searched
	Witnesses    Kind = "witnesses"
	Writes       Kind = "writes" // the vault refuses some or all writes
)

// Sprintf is [Sprintf] for a notice of this kind.
func (k Kind) Sprintf(format string, args ...any) Notice {
	n := Sprintf(format, args...)
	n.Kind = k
	return n
}

// Of is [Of] for a notice of this kind.
func (k Kind) Of(parts ...any) Notice { return k.Sprintf("%v", Of(parts...)) }

// Each returns a notice of this kind for each text.
func (k Kind) Each(texts []string) (list []Notice) {
	for _, text := range texts {
		list = append(list, Notice{Kind: k, Text: text})
	}
	return list
}

// Is reports whether a notice has this kind.
func (k Kind) Is(n Notice) bool { return n.Kind == k }
