package audit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
	"unicode"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/verdict"
	"graven/internal/storage/fsx"
)

// Kind says what was found.
type Kind string

// The first two are evidence, the others alarms.
const (
	Fork     Kind = "fork"     // the log has signed two histories
	Broken   Kind = "broken"   // it has signed records that break its rules
	Unsound  Kind = "unsound"  // the same, of a kind or size that no proof file shows
	Rollback Kind = "rollback" // the server has fewer records than the log has signed
	Altered  Kind = "altered"  // it sends other bytes than those that are signed
	Lost     Kind = "lost"     // it says that it cannot deliver something that is signed
)

// Evidence reports whether the files of such a finding convince everybody who has the log's key.
func (k Kind) Evidence() bool { return k == Fork || k == Broken }

// Finding is what a log or its server must not do. Its folder has:
//
//	report.txt   lines `kind`, `what`, `url`, `time`; then what others can verify, and how
//	log.vkey     the key that the log was known by
//	known        the signed checkpoint that the auditor held
//	proof        of evidence: what shows it; of a value: its record
//	handover     if the log has changed its key
type Finding struct {
	Kind Kind
	URL  string
	What string // one line
	Dir  string // the folder; empty: it could not be written

	known, proof, handover []byte // nil: as at the start of the round, or none
}

func (f *Finding) Error() string {
	return fmt.Sprintf("%s: %s (%s): %s", f.URL, resultOf(f), f.Kind, f.What)
}

func found(kind Kind, format string, args ...any) *Finding {
	// A server has a say in the text, and is to have none in the rest of a report.
	words := strings.FieldsFunc(fmt.Sprintf(format, args...), unicode.IsControl)
	return &Finding{Kind: kind, What: fmt.Sprintf("%.2000s", strings.Join(words, " "))}
}

func forked(e *client.ForkError) *Finding {
	f := found(Fork, "the log has signed two histories")
	f.known, f.proof, f.handover = e.Known, e.Proof, e.Handover
	return f
}

// judge is the one place that says whether an error of a server or a client is a finding. Nil: no.
func (r *round) judge(err error) (f *Finding) {
	var fork *client.ForkError
	var damaged *client.DamagedError
	switch {
	case errors.As(err, &f):
	case errors.As(err, &fork):
		if f = forked(fork); f.handover == nil {
			f.handover = r.keptHandover()
		}
	case errors.As(err, &damaged):
		f = found(Broken, "%v", damaged)
		f.proof, f.handover = damaged.Proof, r.keptHandover()
	case r.note == nil: // it has promised nothing yet
	case unanswered(err), ofOwnDisk(err), verdict.CannotTell(err), r.overtaken(err):
	case errors.Is(err, proof.ErrTooOld):
		f = found(Rollback, "%v", err)
	case lacks(err) && !errors.Is(err, proof.ErrSignature): // of a wrong key there is no handover
		f = found(Lost, "%v", err)
	case errors.Is(err, client.ErrLie):
		f = found(Altered, "%v", err)
	}
	return f
}

// ofOwnDisk reports whether a file here failed. A client that cannot keep a handover refuses the new key.
func ofOwnDisk(err error) bool {
	return errors.As(err, new(*fs.PathError)) || errors.As(err, new(*os.LinkError))
}

// overtaken reports whether a signature was refused in a round in which the log changed its key: the
// answer may have been on its way.
func (r *round) overtaken(err error) bool {
	return errors.Is(err, proof.ErrSignature) && r.client != nil && r.client.VKey() != r.began
}

// keptHandover is what leads to the key that the client knows the log by; nil: that is the first.
func (r *round) keptHandover() []byte {
	file, _ := r.folder.ReadFile(handoverFile, client.MaxLogFile) // the client has read it, if there is one
	return file
}

const reportFile = "report.txt"

// publish writes the folder of a finding. A crash leaves all of it or nothing.
func (r *round) publish(f *Finding) error {
	if f.URL = r.URL; f.known == nil {
		f.known = r.note
	}
	if f.handover == nil {
		f.handover = r.handover
	}
	err := r.folder.PublishFolder(findingFolder, func(d fsx.Disk) (err error) {
		dir := fsx.NewDir(d, fsx.Rules{{Pattern: "*", Verbs: fsx.Publish}})
		for name, b := range map[string][]byte{
			reportFile: f.report(), "log.vkey": []byte(r.kept.VKey + "\n"), "known": f.known, "proof": f.proof, "handover": f.handover,
		} {
			if b != nil {
				err = errors.Join(err, dir.PublishBytes(name, b))
			}
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; the evidence could not be saved: %w", f, err)
	}
	f.Dir = r.path(findingFolder)
	return f
}

func (f *Finding) report() []byte {
	out := fmt.Appendf(nil, "kind %s\nwhat %s\nurl %s\ntime %s\n\n", f.Kind, f.What, f.URL, time.Now().UTC().Format(time.RFC3339))
	verify := "    graven verify proof --vkey @log.vkey"
	if f.handover != nil {
		verify += " --handover handover"
	}
	const evidence = "This is evidence. Anybody can verify it without the server, and without trust in this auditor.\n" +
		"Compare log.vkey with the key that you know the log by, then run in this folder:\n\n%s\n\n" +
		"It must fail, and its last line must begin with the words %q.\n" +
		"Any other failure shows nothing: the line that begins with graven: can quote whatever a file says.\n"
	switch f.Kind {
	case Fork:
		return fmt.Appendf(out, evidence, verify+" --old known", "The proof is sound, and the log has signed two histories")
	case Broken:
		return fmt.Appendf(out, evidence, verify, "The proof is sound, and the log contradicts itself")
	case Unsound:
		return append(out, "This is an alarm. The log has signed it, by the checkpoint in the file known, but others cannot verify that\n"+
			"from this folder. They can replay the log themselves, from the server or from a copy.\n"...)
	}
	out = append(out, "This is an alarm. Others can verify that the log has signed the checkpoint in the file known.\n"+
		"They cannot verify what the server answered, or when: answers are not signed. They can ask it themselves.\n"+
		"A bad disk, an old backup, or somebody on the way to the server can cause this as well as fraud can.\n"...)
	if f.proof != nil {
		out = fmt.Appendf(out, "\nThis shows them the record, with the hashes of what the server owes:\n\n%s\n", verify)
	}
	return out
}

// earlier returns the finding that is in the log's folder, or nil, or the disk's error.
func (r *round) earlier() error {
	b, err := r.folder.ReadFile(findingFolder+"/"+reportFile, maxText)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	kind, rest, _ := strings.Cut(strings.TrimPrefix(string(b), "kind "), "\nwhat ")
	what, _, _ := strings.Cut(rest, "\n")
	return &Finding{Kind: Kind(kind), URL: r.URL, What: "found earlier: " + what, Dir: r.path(findingFolder)}
}
