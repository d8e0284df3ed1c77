package filetree

// A file's own date is its modification time, or for a mail the date in its header. A class may count its period from that
// date, so one that is probably wrong is not used.

import (
	"bufio"
	"fmt"
	"io"
	"net/mail"
	"os"
	"path"
	"strings"
	"time"

	"graven/internal/format/retain"
	"graven/record/encryption"
	"graven/record/retention"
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
	date, isMail := mailDate(io.NewSectionReader(in, 0, maxMailHeader), strings.ToLower(path.Ext(name)))
	if im.isPlausible(date) {
		n.Time = date.UTC()
	} else if isMail {
		im.undatedMail.add(name)
	}
}

// mailDate returns the date of one message in the format of RFC 5322, or zero. A file with another extension than .eml, as
// in a Maildir, counts only if its header shows that it was sent. A whole mailbox has no single date.
func mailDate(r io.Reader, extension string) (date time.Time, isMail bool) {
	switch extension {
	case ".msg", ".mbox", ".mbx", ".pst", ".ost":
		return date, true
	}
	isMail = extension == ".eml"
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
	wasSent := m.Header.Get("Message-Id") != "" || m.Header.Get("Received") != ""
	if !isMail && (!wasSent || m.Header.Get("From") == "") {
		return date, false
	}
	date, _ = mail.ParseDate(namedZones.Replace(m.Header.Get("Date"))) // zero after an error
	return date, true
}

// namedZones has those of RFC 5322, section 4.3, which package mail would read as UTC.
var namedZones = strings.NewReplacer(
	" EDT", " -0400", " EST", " -0500", " CDT", " -0500", " CST", " -0600",
	" MDT", " -0600", " MST", " -0700", " PDT", " -0700", " PST", " -0800",
)

// typeOf returns the media type of a file, with its own date if its class counts from that.
func (im *importer) typeOf(n *node, name string) string {
	const maxType = 255
	bare := im.o.Type
	if bare == "" {
		bare = mediaType(name)
	}
	if !im.rulesOf(im.o.Prefix + name).FromOwnDate {
		return bare
	}
	dated := retain.WithDate(bare, n.Time)
	if !im.o.Metadata || !im.isPlausible(n.Time) || len(dated) > maxType {
		im.undated.add(name)
		return bare
	}
	return dated
}

func (im *importer) rulesOf(key string) retention.Class {
	if im.o.RulesOf == nil {
		return retention.Class{}
	}
	return im.o.RulesOf([]byte(key))
}

// wasDestroyedAsExpired reports whether a file has expired by its own date, and its erased version had that date and size.
// If it were stored again, each night would import it and each disposal destroy it.
func (im *importer) wasDestroyedAsExpired(n *node, old *version) bool {
	if old == nil || old.mediaType != retain.WithDate(old.mediaType, n.Time) || !im.isPlausible(n.Time) {
		return false
	}
	c := im.rulesOf(old.key)
	sameSize := old.size == uint64(n.size) || old.size == uint64(n.size)+encryption.Overhead
	expired := c.FromOwnDate && c.Expires() && c.Keep.End(n.Time).Before(im.o.Now)
	return sameSize && expired && im.vault.StateOf(old.entry()) == retention.Erased
}

// examples counts files, and names the first.
type examples struct {
	count int
	first string
}

func (e *examples) add(name string) {
	if e.count++; e.count == 1 {
		e.first = name
	}
}

func (im *importer) warnOfDates() {
	if e := im.undatedMail; e.count > 0 {
		im.warn(fmt.Sprintf("mail files without a usable Date header keep their modification time; there are %d, and the first is %q", e.count, e.first))
	}
	if e := im.expired; e.count > 0 {
		im.warn(fmt.Sprintf("files that have expired and were destroyed in the vault are still in the folder, and are not stored again; "+
			"there are %d, and the first is %q; delete them, or store one that a hold needs with graven put", e.count, e.first))
	}
	why := "they have no plausible date"
	if !im.o.Metadata {
		why = "only --metadata records that"
	}
	if e := im.undated; e.count > 0 {
		im.warn(fmt.Sprintf("files count their period from this import instead of from their own date, because %s; there are %d, and the first is %q", why, e.count, e.first))
	}
}
