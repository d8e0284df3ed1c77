package errreason

// This is the only file that reads meaning from Graven's own messages. It serves what was released as text alone:
// the refusals of servers up to 0.3.0, what those releases stored, and the reports whose notes are plain strings.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// phrases are the words of releases up to 0.3.0. A new reason needs none.
var phrases = map[Reason][]string{
	AppendOnly:        {" is append-only", "the feature append-only/"},
	ApprovalsOn:       {"while approvals are on"},
	Binding:           {"is bound to class"},
	ExternalMasterKey: {"external master key"},
	FilesProtected:    {"its files may not be deleted"},
	KeyNotLost:        {"is not lost:"},
	KeyTooLong:        {"a key of table ", "a key of index "},
	KeyringIncomplete: {"restore the keyring", "restore it from its own backup", "the keyring marks data key", "if no backup has the key"},
	Mirror:            {"; this is a mirror"},
	NameRetired:       {"its name cannot be used again"},
	NeedsApproval:     {approveCommand},
	NeedsFeature:      {"the vault's policy must list"},
	NeedsOverride:     {"requires an override"},
	NeedsSignatures:   {"by authority keys", "write a proposal"},
	NeedsSubject:      {"but the write names none"},
	OperatorRemoves:   {"own token can remove vaults"},
	PeriodFixed:       {"cannot be shortened", "already has the event"},
	UnrecordedShred:   {"that this ledger lacks"},
	VaultClosed:       {"the vault is closed, and accepts"},
	VaultOpen:         {"only a closed vault can be removed"},
	WriteOnce:         {"the vault policy makes keys with the prefix", "is written once"},
	ClassRule: {
		"is in compliance mode", "not among the officers", "is closed, and takes", "is closed, and cannot", "cannot be closed",
		"cannot be switched off", "cannot be bound", "cannot have a data subject", "cannot get class",
	},
	NeedsGrant: {
		" no grant", "the grant", "your grant", " a grant of", " a grant for", " a grant on", "the role", "admin role",
		"that begin with", "that begins with", "may read only",
	},
}

const approveCommand = "graven retention approve "

var (
	quoted       = pattern(`(?s)"(\\.|[^"\\])*("|\\?$)`)
	opNumber     = pattern(`^(?:(op \d+)|ops\[\d+\]): `)
	recordNumber = pattern(`records? (?:\d+ to )?(\d+)`)
	exposedNote  = pattern(`^meta/keys/priv/[^:]+: other users can read this signing key;`)
	exposedError = pattern(`^(?:vault "[^"]+": )*invalid: (other users can read .*)`)
)

func pattern(expr string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
}

// ownWords returns a message without the names that users chose.
func ownWords(message string) string {
	// A server keeps only this many bytes at each end of a long message. The second part may begin inside a name.
	const kept, maxRune = 1 << 10, 4
	if len(message) > 2*(kept-maxRune) && strings.Contains(message[kept-maxRune:kept+maxRune], "…") {
		message = message[:kept-maxRune]
	}
	message = quoted().ReplaceAllString(message, `""`)
	for _, unquotedFollows := range []string{approveCommand, "allowed actors: ", " must be kept: ", "is not lost:", "may not be deleted"} {
		if before, _, found := strings.Cut(message, unquotedFollows); found {
			message = before + unquotedFollows
		}
	}
	return message
}

// Says reports whether a message has one of the phrases outside the names that it quotes.
func Says(message string, anyOf ...string) bool { return hasAny(ownWords(message), anyOf) }

func hasAny(words string, anyOf []string) bool {
	return slices.ContainsFunc(anyOf, func(phrase string) bool { return strings.Contains(words, phrase) })
}

// InMessage returns the reasons of a refusal of which only the message was sent or stored.
func InMessage(message string) (reasons []Reason) {
	words := ownWords(message)
	for _, r := range all {
		if hasAny(words, phrases[r]) {
			reasons = append(reasons, r)
		}
	}
	switch m := opNumber().FindStringSubmatch(words); {
	case m == nil:
		return reasons
	case m[1] != "":
		return append(reasons, VaultOp)
	}
	return append(reasons, RequestOp)
}

// WithoutOp removes the number of the op from the message of a [VaultOp] or a [RequestOp].
func WithoutOp(message string) string { return opNumber().ReplaceAllString(message, "") }

// LacksConditionalRotation recognizes the refusal of a server that is too old to rotate keys under a condition.
func LacksConditionalRotation(message string) bool {
	return strings.Contains(message, `query parameter "after"`)
}

// LacksAccessKeys recognizes the refusal of a server that is too old for S3 access keys.
func LacksAccessKeys(message string) bool { return strings.Contains(message, `credential "s3:"`) }

// NamesConstraint reports whether the message of a unique violation names a constraint. POST /sql has no field for it.
func NamesConstraint(message, name string) bool {
	return quoted().FindString(message) == strconv.Quote(name)
}

// RecordIn returns the record that an entry of the damage register names in its text, or 0.
func RecordIn(finding string) uint64 {
	m := recordNumber().FindStringSubmatch(ownWords(finding))
	if m == nil {
		return 0
	}
	seq, _ := strconv.ParseUint(m[1], 10, 64) // a number out of range is after the end of every log
	return seq
}

// IsExposedKeyNote recognizes a check's note about a signing key that other users can read.
func IsExposedKeyNote(note string) bool { return exposedNote().MatchString(note) }

// ExposedKeyRefusal recognizes a check's note that such a key has kept it from writing, and returns the explanation.
func ExposedKeyRefusal(note string) (why string, is bool) {
	if m := exposedError().FindStringSubmatch(note); m != nil {
		return m[1], true
	}
	return "", false
}

// IsUnbackedKeyringWarning recognizes a status's warning that data keys have no backup.
func IsUnbackedKeyringWarning(warning string) bool {
	return Says(warning, "files of the keyring have no backup")
}

// HasSubject follows the name of another vault in each warning that it has a data subject.
const HasSubject = " has readable values of the subject"

// VaultWithSubject returns the vault that such a warning names. ok is false for any other text.
func VaultWithSubject(warning string) (vault string, ok bool) {
	head, _, found := strings.Cut(warning, HasSubject)
	vault, err := strconv.Unquote(strings.TrimPrefix(head, "vault "))
	return vault, found && err == nil
}

// IsClockWarning recognizes a vault's warning about the host's clock.
func IsClockWarning(warning string) bool { return Says(warning, " clock") }

// IsOpenedForReading recognizes the status of a vault that is read-only just because its caller opened it so.
func IsOpenedForReading(why string) bool { return strings.HasSuffix(why, "it was opened for reading") }
