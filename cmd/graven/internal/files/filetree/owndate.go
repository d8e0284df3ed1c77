package filetree

// A file's own date is its modification time, or for a mail the date in its header. A class may count its period from that
// date, so one that is probably wrong is not used.

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/mail"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// maxMailHeader bounds the bytes that are read for the header of a mail.
const maxMailHeader = 1 << 20

// isPlausible leaves out the future, and the times that archives and broken clocks give to files without one: 1970 and 1980.
func (im *importer) isPlausible(date time.Time) bool {
	const zones = 48 * time.Hour
	earliest := time.Date(1980, time.January, 1, 0, 0, 0, 0, time.UTC).Add(zones)
	return date.After(earliest) && date.Before(im.o.Now.Add(zones))
}

// takeMailDate gives a file the date of its header, if it is a mail.
func (im *importer) takeMailDate(n *node, in *os.File, name string) {
	date, isMail := mailDate(io.NewSectionReader(in, 0, maxMailHeader), name)
	if im.isPlausible(date) {
		n.Time, n.mailed = date.UTC(), true
	} else if isMail {
		n.undated = true
		im.dates.undatedMail.add(name)
	}
}

// mailDate returns the date of one message in the format of RFC 5322, or zero. A file that is neither an .eml nor in a Maildir
// counts only if its header shows that it was sent. A whole mailbox has no single date.
func mailDate(r io.Reader, name string) (date time.Time, isMail bool) {
	extension, folder := strings.ToLower(path.Ext(name)), path.Base(path.Dir(name))
	if slices.Contains([]string{".msg", ".mbox", ".mbx", ".pst", ".ost"}, extension) {
		return date, true
	}
	isMail = extension == ".eml" || folder == "cur" && strings.Contains(name, "2,")
	text := bufio.NewReader(r)
	if start, _ := text.Peek(len("\ufeff")); string(start) == "\ufeff" {
		_, _ = text.Discard(len(start)) // they are in the buffer
	}
	if start, _ := text.Peek(len("From ")); string(start) == "From " {
		if !isMail {
			return date, false
		}
		_, _ = text.ReadString('\n') // the header then fails too
	}
	m, err := mail.ReadMessage(text)
	if err != nil {
		return date, isMail
	}
	wasSent := m.Header.Get("Message-Id") != "" || m.Header.Get("Received") != "" || folder == "cur" || folder == "new"
	if !isMail && (!wasSent || m.Header.Get("From") == "") {
		return date, false
	}
	// The sender's clock may be wrong. The topmost Received header is from the recipient's server, and ends with its time.
	received := m.Header.Get("Received")
	date = parseMailDate(m.Header.Get("Date"))
	if arrived := parseMailDate(strings.TrimSpace(received[strings.LastIndexByte(received, ';')+1:])); arrived.After(date) {
		date = arrived
	}
	return date, true
}

// parseMailDate also takes what old or careless programs write. Without a zone, the time is UTC.
func parseMailDate(text string) time.Time {
	if date, err := mail.ParseDate(namedZones.Replace(text)); err == nil {
		return date
	}
	for _, layout := range []string{"Mon, 2 Jan 2006 15:04:05", "2 Jan 2006 15:04:05", time.RFC3339, time.DateTime, time.ANSIC} {
		if date, err := time.Parse(layout, text); err == nil {
			return date
		}
	}
	return time.Time{}
}

// namedZones has those of RFC 5322, section 4.3, which package mail would read as UTC.
var namedZones = strings.NewReplacer(
	" EDT", " -0400", " EST", " -0500", " CDT", " -0500", " CST", " -0600",
	" MDT", " -0600", " MST", " -0700", " PDT", " -0700", " PST", " -0800",
)

func (im *importer) rulesOf(key string) retention.Class {
	if im.o.RulesOf == nil {
		return retention.Class{}
	}
	return im.o.RulesOf([]byte(key))
}

// claims reports whether a file has a date from which its period may count.
func (im *importer) claims(n *node) bool {
	return im.o.Metadata && !n.undated && im.isPlausible(n.Time)
}

func (im *importer) hasExpired(n *node, c retention.Class) bool {
	return c.FromOwnDate && c.Expires() && c.Lifetime().End(n.Time).Before(im.o.Now)
}

// typeOf returns the media type with which a file is stored. It has the file's own date if its class counts from that.
func (im *importer) typeOf(n *node, name string) string {
	const maxType = 255
	bare, c := cmp.Or(im.o.Type, mediaType(name)), im.rulesOf(im.o.Prefix+name)
	if !c.FromOwnDate {
		return bare
	}
	dated := retain.WithDate(bare, n.Time)
	if !im.claims(n) || len(dated) > maxType {
		im.dates.undated.add(name)
		return bare
	}
	if im.hasExpired(n, c) {
		im.dates.expired.add(name)
	}
	return dated
}

// isDatedLater reports whether a file's period would now end later than that of its stored version. Only a new version
// can have that period.
func (im *importer) isDatedLater(n *node, old *version) bool {
	if !im.o.Metadata || !im.rulesOf(old.key).FromOwnDate {
		return false
	}
	stored, claimed := retain.DateIn(old.mediaType)
	if n.mailed { // a version that counts from the Date header is not stored again for the time that delivery took
		stored = stored.Add(24 * time.Hour)
	}
	return claimed && (n.undated || im.claims(n) && n.Time.After(stored))
}

// noteChangedDate is for a file whose metadata gets another date, although its version stays.
func (im *importer) noteChangedDate(n *node, name string) {
	key := im.o.Prefix + name
	if old := im.known.get(key); old != nil && im.rulesOf(key).FromOwnDate && im.claims(n) && old.mediaType != retain.WithDate(old.mediaType, n.Time) {
		if stored, claimed := retain.DateIn(old.mediaType); !claimed || n.Time.Before(stored) {
			im.dates.notShortened.add(name)
		}
	}
}

// wasDestroyedAsExpired reports whether a file has expired by its own date, and its erased version had that date and size.
// If it were stored again, each night would import it and each disposal destroy it.
func (im *importer) wasDestroyedAsExpired(n *node, old *version) bool {
	if old == nil || old.mediaType != retain.WithDate(old.mediaType, n.Time) || !im.isPlausible(n.Time) {
		return false
	}
	sameSize := old.size == uint64(n.size) || old.size == uint64(n.size)+encryption.Overhead
	return sameSize && im.hasExpired(n, im.rulesOf(old.key)) && im.vault.StateOf(old.entry()) == retention.Erased
}

// examples counts files, and names the first few.
type examples struct {
	count int
	first []string
}

func (e *examples) add(name string) {
	const most = 10
	if e.count++; e.count <= most {
		e.first = append(e.first, strconv.Quote(name))
	}
}

// dateTally has the files of an import whose dates need a look.
type dateTally struct{ undatedMail, undated, expired, destroyed, notShortened examples }

func (im *importer) warnOfDates() {
	why := "they have no usable date"
	if !im.o.Metadata {
		why = "only --metadata records that"
	}
	for _, w := range []struct {
		files examples
		text  string
	}{
		{im.dates.undatedMail, "mail without a usable Date header is recorded with its modification time, so a hold with dates may miss it"},
		{im.dates.undated, "files count their period from this import instead of from their own date, because " + why},
		{im.dates.expired, "files have expired by their own dates, so the next disposal destroys them unless a hold keeps them"},
		{im.dates.destroyed, "files that have expired and were destroyed in the vault are not stored again; delete them from the folder, " +
			"or store one for a new period with the command put"},
		{im.dates.notShortened, "files now have an earlier date than their stored versions, whose periods stay as long as they were"},
	} {
		if w.files.count > len(w.files.first) {
			w.files.first = append(w.files.first, "and others")
		}
		if w.files.count > 0 {
			im.warn(fmt.Sprintf("%s (%d): %s", w.text, w.files.count, strings.Join(w.files.first, ", ")))
		}
	}
}
