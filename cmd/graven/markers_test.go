package main

import (
	"archive/zip"
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

// TestWhatLeftIsOnRecord plants markers, and uses every way out of a server, each time as a new reader. Whenever the
// bytes that a reader received have a marker, "graven reads KEY" must name that reader, with the right purpose. The
// server is killed first, so only what was durable counts.
func TestWhatLeftIsOnRecord(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for seed := range tally.Seeds(tally.RareCases(1, 1, 4, 40)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			m, kill := plantMarkers(t, uint64(seed))
			m.tryRoutes()
			m.tryS3()
			m.trySQL()
			kill()
			m.checkReports()
		})
	}
}

// marker is content that a client can only have from the server.
type marker struct {
	key     string   // whose report must name the reader
	purpose string   // under which SQL scripts read it; empty if they state none for it
	forms   [][]byte // any of these gives it away
}

// sighting says that a reader received a marker.
type sighting struct{ key, actor, purpose, how string }

// markedServer is a server with markers, and what its clients have seen of them.
type markedServer struct {
	serving
	t       *testing.T
	store   string
	random  *rand.Rand
	markers []marker
	fill    *strings.Replacer // completes the placeholders in requests
	h1, h2  *http.Client
	readers int
	seen    []sighting
}

const (
	// anyKey stands for rows, which have no key in reports: a read that can show rows is in the report of every key.
	anyKey = "never/written"
	// defaultPurpose is stated in headers, and at the start of SQL sessions.
	defaultPurpose = "default"
	markedRows     = 3
)

// plantMarkers starts a server. With an odd seed, the keys under q/ are encrypted, and so SQL is concealed in events.
func plantMarkers(t *testing.T, seed uint64) (m *markedServer, kill func()) {
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	m = &markedServer{
		t: t, store: filepath.Join(t.TempDir(), "store"), random: rand.New(rand.NewPCG(seed, 0)),
		h1: &http.Client{Transport: &http.Transport{}}, h2: &http.Client{Transport: h2},
	}
	mustRun(t, m.store, "init")
	if seed%2 == 1 {
		mustRun(t, m.store, "retention", "set", "people", "--encrypt")
		mustRun(t, m.store, "retention", "bind", "people", "--prefix", "q/")
	}
	mustRun(t, m.store, "sql", "CREATE TABLE charts (id int PRIMARY KEY, note text UNIQUE); CREATE TABLE parents (note text PRIMARY KEY);"+
		"CREATE TABLE children (id int PRIMARY KEY CHECK (id > 0), note text REFERENCES parents DEFERRABLE INITIALLY DEFERRED)")
	beforeRows := time.Now().UTC().Format("2006-01-02T15:04:05.000000000Z")
	for id := range markedRows {
		text := m.newText()
		m.mark(anyKey, fmt.Sprint("row", id), text)
		mustRun(t, m.store, "sql", fmt.Sprintf("INSERT INTO charts VALUES (%d, '%s')", id, text))
	}
	mustRun(t, m.store, "policy", "set", "--reads", "strict")
	const secret = "0123456789abcdef"
	token := filepath.Join(t.TempDir(), "token")
	m.must(os.WriteFile(token, []byte(secret), 0o600))
	server, said := startServer(t, m.store, "serve", "--listen", "127.0.0.1:0", "--sql-listen", "127.0.0.1:0", "--s3-listen", "127.0.0.1:0", "--token-file", token)
	m.serving, m.Token = said, secret

	seq, id := m.putMarked("p/a", 0)
	m.putMarked("p/large", 100<<10)
	m.putMarked("q/b", 0)
	event := m.newText()
	m.operate("POST", "/events/main/app", `{"note":"`+event+`"}`, new(any))
	var list struct{ Entries []struct{ Key string } }
	m.operate("POST", "/graven.v1.LedgerService/List", `{"vault":"main","prefix":"events/app/2"}`, &list)
	if len(list.Entries) != 1 {
		t.Fatalf("expected one batch of events: %v", list)
	}
	m.mark(list.Entries[0].Key, "", event)
	m.fill = strings.NewReplacer("{vault}", "main", "{seq}", seq, "{op}", "0", "{value}", id, "{batch}", list.Entries[0].Key,
		"{time}", beforeRows, "{stream}", "other", "{number}", "1", "{name}", "none", "{id}", "none")
	return m, server.Kill
}

func (m *markedServer) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *markedServer) newText() string {
	return fmt.Sprintf("m%016x%016x", m.random.Uint64(), m.random.Uint64())
}

// mark adds a marker whose texts count as they are, in hex, and at any offset in base64.
func (m *markedServer) mark(key, purpose string, texts ...string) {
	var forms [][]byte
	for _, text := range texts {
		forms = append(forms, []byte(text), hex.AppendEncode(nil, []byte(text)))
		for skip := range 3 {
			forms = append(forms, base64.StdEncoding.AppendEncode(nil, []byte(text[skip:skip+24])))
		}
	}
	m.markers = append(m.markers, marker{key, purpose, forms})
}

// putMarked writes a marker. Its hashes are markers too, because they confirm a guess.
func (m *markedServer) putMarked(key string, padding int) (seq, id string) {
	text := m.newText()
	value := []byte(text + strings.Repeat(".", padding))
	var receipt struct{ Seq json.Number }
	m.operate("PUT", "/values/main/"+key, string(value), &receipt)
	hash := fmt.Sprintf("%x", sha256.Sum256(value))
	m.mark(key, "", text, hash[:32], fmt.Sprintf("%x", md5.Sum(value))) // an ETag of S3 has half of the hash
	return receipt.Seq.String(), "sha256:" + hash
}

// request builds a request with a JSON body, if it has one.
func (m *markedServer) request(token, method, url, body string) *http.Request {
	r, err := http.NewRequestWithContext(m.t.Context(), method, url, strings.NewReader(body))
	m.must(err)
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Graven-Purpose", defaultPurpose)
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	return r
}

// operate sends a request with the server's own token.
func (m *markedServer) operate(method, path, body string, answer any) {
	m.t.Helper()
	a, err := m.h1.Do(m.request(m.Token, method, m.URL+path, body))
	m.must(err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err != nil || a.StatusCode != http.StatusOK {
		m.t.Fatalf("%s %s: %s, %v", method, path, text, err)
	}
	m.must(json.Unmarshal(text, answer))
}

// markerReader has the admin role, and makes one attempt, so that no other event can stand in for a missing one.
type markerReader struct {
	Token string
	Grant struct{ Actor, Credential string }
}

func (m *markedServer) newReader(credential string) (r markerReader) {
	m.readers++
	m.operate("POST", "/graven.v1.AdminService/CreateGrant",
		fmt.Sprintf(`{"vault":"main","grant":{"credential":%q,"actor":"reader%d","roles":["admin"]}}`, credential, m.readers), &r)
	return r
}

// markersIn is the oracle.
func (m *markedServer) markersIn(received []byte) (found []marker) {
	for _, k := range m.markers {
		if slices.ContainsFunc(k.forms, func(form []byte) bool { return bytes.Contains(received, form) }) {
			found = append(found, k)
		}
	}
	return found
}

// receive returns a response's headers, body and trailers. With hangUp, it disconnects at the first marker.
func (m *markedServer) receive(c *http.Client, r *http.Request, hangUp bool) []byte {
	a, err := c.Do(r)
	m.must(err)
	defer a.Body.Close()
	var body bytes.Buffer
	for piece := make([]byte, 4096); err == nil; { // a transfer may be broken off
		var n int
		n, err = a.Body.Read(piece)
		body.Write(piece[:n])
		if hangUp && m.markersIn(body.Bytes()[max(0, body.Len()-n-200):]) != nil {
			break
		}
	}
	return fmt.Appendln(nil, a.Status, a.Header, body.String(), a.Trailer, m.unzipped(body.Bytes()))
}

// unzipped returns the content of all files in a zip archive, and nothing for other data.
func (m *markedServer) unzipped(data []byte) string {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return ""
	}
	var all strings.Builder
	for _, f := range archive.File {
		r, err := f.Open()
		m.must(err)
		_, err = io.Copy(&all, r)
		m.must(err)
	}
	return all.String()
}

// checkReports compares the sightings with the reports.
func (m *markedServer) checkReports() {
	named, asked := map[sighting]bool{}, map[string]bool{}
	for _, s := range m.seen {
		if !asked[s.key] {
			asked[s.key] = true
			for line := range strings.Lines(mustRun(m.t, m.store, "reads", s.key, "-o", "json")) {
				var read struct{ Actor, Purpose string }
				m.must(json.Unmarshal([]byte(line), &read))
				named[sighting{key: s.key, actor: read.Actor, purpose: read.Purpose}] = true
			}
		}
		if !named[sighting{key: s.key, actor: s.actor, purpose: s.purpose}] {
			m.t.Errorf("the report of %s lacks %s with the purpose %q, who got a marker from: %s", s.key, s.actor, s.purpose, s.how)
		}
	}
	m.t.Logf("%d readers received %d markers", m.readers, len(m.seen))
}
