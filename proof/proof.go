// Package proof verifies the answers of a Graven log, without a store or a network, and without trusting their source.
// docs/prove/proofs.md says what each kind of proof shows.
//
//	verifier, err := proof.NewVerifier(vkey) // the log's public key, from a source that you trust
//	result, err := verifier.Verify(file)
//	err = result.CheckSubject("order/7") // a valid proof can be about anything
//	err = result.CheckValue(value) // or CheckPresent, or CheckAbsent
//	_, err = result.CheckAge(time.Now(), time.Hour) // a valid proof can be years old
//
// Verify is the only way to get data out of a proof file, and returns a [Result] only if every check passed. The result's
// method Claim says what was proven.
//
// The types are aliases. For their fields and methods, run "go doc graven/internal/format/proof.Result".
package proof

import "graven/internal/format/proof"

type (
	// Verifier turns a proof file into a Result, or says why not.
	Verifier = proof.Verifier
	// Result is what a verified proof file proves.
	Result = proof.Result
	// Dating is what Result.CheckAge returns: when a proven state was last known to be current, and who says so.
	Dating = proof.Dating
	// Checkpoint is what a log signs: its Origin, its Size and its Root.
	Checkpoint = proof.Checkpoint
	// Policy says which checkpoints somebody accepts: those that one of its logs has signed and enough of its witnesses have
	// cosigned.
	Policy = proof.Policy
	// VKey is a parsed verifier key.
	VKey = proof.VKey
	// MessageSigner signs for an actor. Its method SignRequest fits a transaction's field Sign.
	MessageSigner = proof.MessageSigner
	// NewOriginError says that the log of a known key has ended, and continues under another origin.
	NewOriginError = proof.NewOriginError
	// Claim is what was proven: a RecordProven, a Present, an Absent, a Listed, a Counted, a History, a Past, a Consistent, an
	// OpProven, a Signed, a Handover or a Transition.
	Claim = proof.Claim
	// Present says that the key has a value, and this is its newest version at the commit.
	Present = proof.Present
	// Absent says that the key has no value at the commit.
	Absent = proof.Absent
	// Past says that this was the newest version of a key after record At; its N is 0 if there was none yet.
	Past = proof.Past
	// History says that these are the versions of a key, the newest first, down to version 1; none if it never had one.
	History = proof.History
	// Version is one version of a key.
	Version = proof.Version
	// Listed says that these are all keys of a range that have a value at the commit.
	Listed = proof.Listed
	// Counted says that so many keys of a range have a value at the commit.
	Counted = proof.Counted
	// RecordProven says that the log has this record at this place.
	RecordProven = proof.RecordProven
	// OpProven says that op Number of the transaction in record Seq is this.
	OpProven = proof.OpProven
	// Signed says that the transaction in record Seq carries a signature of its request, which is what the record holds.
	Signed = proof.Signed
	// Consistent says that the first Size records of the log have this root.
	Consistent = proof.Consistent
	// Handover says that these keys speak for the log since record Seq.
	Handover = proof.Handover
	// Transition says that the records from Size up to the one of Result.Commit are a group, and lead from the state root From to the
	// one of that commit.
	Transition = proof.Transition
)

// The types of verifier keys: the log's, and those of cosigners.
const (
	TypeEd25519       = proof.TypeEd25519
	TypeCosignEd25519 = proof.TypeCosignEd25519
	TypeMLDSA44       = proof.TypeMLDSA44
)

var (
	// ErrFormat means that the bytes are not in the one spelling that the format allows.
	ErrFormat = proof.ErrFormat
	// ErrUnknownVersion means that the bytes are of a version, claim or key type that this program does not know.
	ErrUnknownVersion = proof.ErrUnknownVersion
	// ErrTooLarge means that a file or an answer exceeds a limit of this program, and was not checked.
	ErrTooLarge = proof.ErrTooLarge
	// ErrSignature means that the log's signature is missing, or a signature of a known key does not verify.
	ErrSignature = proof.ErrSignature
	// ErrQuorum means that the log has signed, but too few of the policy's witnesses have.
	ErrQuorum = proof.ErrQuorum
	// ErrOrigin means that the checkpoint is of another log than the verifier key, or than those of the policy.
	ErrOrigin = proof.ErrOrigin
	// ErrProof means that the hashes do not lead to the signed root, or the claim does not follow from what they prove.
	ErrProof = proof.ErrProof
	// ErrDamaged means that the log holds this record, but it is not a valid record at this place.
	ErrDamaged = proof.ErrDamaged
	// ErrTooOld means that the checkpoint is smaller than the least size asked for, or that Result.CheckAge failed.
	ErrTooOld = proof.ErrTooOld
	// ErrSubject means that the proof is valid, but about something else.
	ErrSubject = proof.ErrSubject
	// ErrValue means that the bytes are not the proven value, the proof is not of a value, or a key is not present or
	// absent as asked for.
	ErrValue = proof.ErrValue
	// ErrInvalid means that what the caller wants to sign or encode breaks a rule of the format.
	ErrInvalid = proof.ErrInvalid
)

// NewVerifier returns a verifier that knows a log by its verifier key.
func NewVerifier(vkey string, more ...string) (*Verifier, error) {
	return proof.NewVerifier(vkey, more...)
}

// NewPolicyVerifier returns a verifier that accepts what a policy accepts: a checkpoint of one of its logs, with a
// signature of a key of that log as in OpenCheckpoint, which enough of its witnesses have cosigned.
func NewPolicyVerifier(p *Policy) *Verifier { return proof.NewPolicyVerifier(p) }

// ParsePolicy parses a policy file.
func ParsePolicy(text []byte) (*Policy, error) { return proof.ParsePolicy(text) }

// ParseQuorum is [ParsePolicy] for a file that names only witnesses, and need not have a log.
func ParseQuorum(text []byte) (*Policy, error) { return proof.ParseQuorum(text) }

// ParseVKey parses a verifier key without a line feed.
func ParseVKey(text string) (VKey, error) { return proof.ParseVKey(text) }

// NewMessageSigner parses a signing key.
func NewMessageSigner(skey string) (*MessageSigner, error) { return proof.NewMessageSigner(skey) }
