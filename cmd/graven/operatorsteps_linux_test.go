package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"graven/internal/server/s3/sigv4"
)

const operatorToken = "a-token-for-this-test-only"

func (o *operator) pick(choices ...string) string { return choices[o.IntN(len(choices))] }

func (o *operator) person() string { return o.pick("ann", "bob", "cy") }

func (o *operator) newText() string {
	o.texts++
	return fmt.Sprintf("text-%d-end", o.texts)
}

func (o *operator) newValue() storedText {
	key := o.pick("cv", "note", "mail/1", "fax/1", "books/1", "staff/"+o.person()+"/1", "staff/"+o.person()+"/1", "Staff/dan/1")
	return storedText{vault: o.pick("main", "main", "calls"), key: key}
}

// storedValue picks one that is readable and has a key, or else a new one.
func (o *operator) storedValue() storedText {
	texts := slices.DeleteFunc(slices.Sorted(maps.Keys(o.now.readable)), func(text string) bool { return o.values[text].key == text })
	if len(texts) == 0 {
		return o.newValue()
	}
	return o.values[o.pick(texts...)]
}

func (o *operator) begin(withRecoveryKey bool) {
	var public strings.Builder
	o.exec(o.Context(), "", &public, "keygen", "--type", "recovery", "--out", o.path("r.key"))
	o.check(os.WriteFile(o.path("r.pub"), []byte(public.String()), 0o600))
	o.check(os.WriteFile(o.path("token"), []byte(operatorToken), 0o600))
	if withRecoveryKey {
		o.must("init", "--recovery-key", o.path("r.pub"))
	} else {
		o.must("init")
	}
	o.must("vault", "create", "calls")
	for _, vault := range operatorVaults {
		for _, class := range []string{"people --encrypt", "books --keep 7y --mode compliance", "sealed --keep 7y --mode compliance --encrypt", "old --keep 1y --from-own-date --encrypt"} {
			o.must(append([]string{"retention", "set", "--vault", vault}, strings.Fields(class)...)...)
		}
	}
	o.must("sql", "CREATE TABLE contacts (who text, note text) WITH (class = 'people', data_subject = 'who'); CREATE TABLE report (note text)")
}

func (o *operator) step() {
	steps := []func(){
		o.put, o.put, o.put, o.put, o.put, o.importFolder, o.writeRows, o.serve,
		o.bind, o.hold, o.hold, o.release, o.release, o.release, o.shred, o.shred, o.shred, o.dispose, o.dispose, o.dispose, o.backUp, o.backUp,
	}
	if o.IntN(25) == 0 {
		o.loseStore()
	} else {
		steps[o.IntN(len(steps))]()
	}
}

func (o *operator) put() {
	v, text := o.newValue(), o.newText()
	args := []string{"put", v.key, "-", "--vault", v.vault}
	if v.class = o.pick("", "", "", "people", "people", "old", "old", o.pick("sealed", "books", "main")); v.class != "" {
		args = append(args, "--class", v.class, "--type", "text/plain; graven-date=20010101T000000Z")
	}
	if isStaff := strings.HasPrefix(v.key, "staff/"); !isStaff && o.IntN(3) > 0 && (v.class == "people" || v.class == "sealed") {
		v.person = o.person()
		args = append(args, "--data-subject", v.person)
	}
	if o.run(text, args...) {
		o.wrote(text, v)
	}
}

func (o *operator) importFolder() {
	v, text, folder := o.newValue(), o.newText(), o.path(fmt.Sprint("in", o.texts))
	o.check(os.MkdirAll(filepath.Dir(filepath.Join(folder, v.key)), 0o700))
	o.check(os.WriteFile(filepath.Join(folder, v.key), []byte(text+strings.Repeat(" ", o.texts)), 0o600))
	if o.run("", "import", folder, "--vault", v.vault) {
		o.wrote(text, v)
	}
}

func (o *operator) writeRows() {
	v, text := storedText{vault: "main", class: "people", person: o.person()}, o.newText()
	if v.key = text; o.run("", "sql", fmt.Sprintf("INSERT INTO contacts VALUES ('%s', '%s')", v.person, text)) {
		o.wrote(text, v)
	}
	o.run("", "sql", o.pick("INSERT INTO report SELECT note FROM contacts", fmt.Sprintf("CREATE TABLE copy%d AS TABLE contacts", o.texts)))
}

// serve writes through a server, which may keep an archive. Its exit code says whether that is complete.
func (o *operator) serve() {
	args, archive := []string{"serve", "--listen", "127.0.0.1:0", "--s3-listen", "127.0.0.1:0", "--token-file", o.path("token"), "--drain", "0s"}, ""
	if o.IntN(2) == 0 {
		archive = o.path(fmt.Sprint("archive", o.lives))
		args = append(args, "--archive", archive)
	}
	ctx, stop := context.WithCancel(o.Context())
	printed, out := io.Pipe()
	ended := make(chan bool)
	go func() {
		ok := o.exec(ctx, "", out, args...)
		ended <- out.Close() == nil && ok
	}()
	addresses := map[string]string{}
	for lines := bufio.NewScanner(printed); addresses["s3"] == "" && lines.Scan(); {
		if fields := strings.Fields(lines.Text()); len(fields) == 2 {
			addresses[fields[0]] = fields[1]
		}
	}
	go func() { _, _ = io.Copy(io.Discard, printed) }()
	written := map[string]storedText{}
	for _, way := range []string{"HTTP", "S3", "socket"} {
		if v, text := o.newValue(), o.newText(); addresses["s3"] != "" && o.putThrough(way, addresses, v, text) {
			written[fmt.Sprint(len(written), " ", text)] = v
			o.counts[way]++
			o.commands = append(o.commands, fmt.Sprintf("      %s: %+v", way, v))
		}
	}
	stop()
	ok := <-ended
	o.judge("serve", ok || len(written) > 0, strings.Join(args, " "))
	for _, numbered := range slices.Sorted(maps.Keys(written)) {
		o.wrote(strings.Fields(numbered)[1], written[numbered])
	}
	if ok && archive != "" {
		o.counts["archive"]++
		o.backedUp(archive)
	}
}

func (o *operator) putThrough(way string, addresses map[string]string, v storedText, text string) bool {
	if way == "socket" {
		return o.exec(o.Context(), text, io.Discard, "put", v.key, "-", "--vault", v.vault)
	}
	base := map[string]string{"HTTP": addresses["url"] + "/values", "S3": addresses["s3"]}[way]
	r, err := http.NewRequestWithContext(o.Context(), http.MethodPut, base+"/"+v.vault+"/"+v.key, strings.NewReader(text))
	o.check(err)
	if r.Close = true; way == "S3" {
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		sigv4.Sign(r, "admin", operatorToken, time.Now())
	} else {
		r.Header.Set("Authorization", "Bearer "+operatorToken)
	}
	answer, err := http.DefaultClient.Do(r)
	o.check(err)
	o.check(answer.Body.Close())
	return answer.StatusCode < http.StatusMultipleChoices
}

func (o *operator) bind() {
	vault, folder := o.pick(operatorVaults...), o.pick("staff", "staff", "books")
	rule := map[string]string{"staff": "people --subject-segment 2", "books": "books"}[folder]
	if o.run("", append([]string{"retention", "bind", "--vault", vault, "--prefix", folder + o.pick("/", "/", "/*")}, strings.Fields(rule)...)...) {
		o.bound[vault+" "+folder] = true
	}
}

// hold places a hold or an extension, on a person in all vaults or on two prefixes as they were meant.
func (o *operator) hold() {
	first := o.storedValue()
	matter, vault, person := o.pick("case-1", "case-2"), first.vault, o.person()
	prefixes := []string{o.pick(first.key, first.key, first.key, first.key, "mail/*", "Mail/"), o.storedValue().key}
	args := []string{"hold", "place", matter, "--reason", "a subpoena"}
	if o.IntN(8) == 0 && !o.unconfirmed {
		matter, args = "extended", []string{"retention", "extend", "--until", "1y"}
	}
	selects := func(v storedText) bool { return o.personOf(v) == person }
	if o.IntN(3) == 0 {
		args = append(args, "--data-subject", person)
	} else {
		args = append(args, "--vault", vault, "--prefix", prefixes[0], "--prefix", prefixes[1])
		selects = func(v storedText) bool {
			return v.vault == vault && slices.ContainsFunc(prefixes, func(p string) bool {
				return strings.HasPrefix(v.key, strings.NewReplacer("*", "", "Mail", "mail").Replace(p))
			})
		}
	}
	if !o.run("", args...) {
		return
	}
	for text, v := range o.values {
		if selects(v) && o.now.readable[text] {
			v.holds = append(slices.Clone(v.holds), matter)
			o.values[text] = v
		}
	}
	if selects(first) { // a colleague does not know of the hold
		o.run("", "dispose", "--vault", vault, "--version", first.key+"@1", "--reason", "a mistake")
	}
}

// release ends a matter. After a restore, the operator holds each key again that must be kept, and then confirms the holds.
func (o *operator) release() {
	if o.unconfirmed {
		for _, text := range slices.Sorted(maps.Keys(o.values)) {
			v := o.values[text]
			selection := []string{"--key", v.key}
			if v.key == text {
				selection = []string{"--data-subject", v.person}
			}
			for _, matter := range v.holds {
				o.run("", append([]string{"hold", "place", matter, "--reason", "again", "--vault", v.vault}, selection...)...) // it may be there
			}
		}
		for _, vault := range operatorVaults {
			o.run("", "hold", "confirm", "--vault", vault)
		}
		o.unconfirmed = false
		return
	}
	matter, vault := o.pick("case-1", "case-2"), o.pick(operatorVaults...)
	if !o.run("", "hold", "release", matter, "--reason", "settled", "--vault", vault) {
		return
	}
	for text, v := range o.values {
		if v.vault == vault {
			v.holds = slices.DeleteFunc(slices.Clone(v.holds), func(m string) bool { return m == matter })
			o.values[text] = v
		}
	}
}

func (o *operator) shred() {
	person, vaults := o.person(), operatorVaults
	args := []string{"shred", "--data-subject", person, "--reason", "a request"}
	switch o.IntN(3) {
	case 0:
		args = append(args, "--all-vaults")
	case 1:
		vaults = []string{o.pick(vaults...)}
		args = append(args, "--vault", vaults[0])
	}
	if o.run("", args...) {
		o.erased(person, vaults)
	}
}

func (o *operator) dispose() {
	v := o.storedValue()
	if o.IntN(3) == 0 {
		o.run("", "dispose", "--vault", v.vault)
	} else {
		o.run("", "dispose", "--vault", v.vault, "--version", fmt.Sprint(v.key, "@", 1+o.IntN(4)/3), "--reason", "a mistake")
	}
}

func (o *operator) backUp() {
	folder := o.path(fmt.Sprint("backup", o.lives))
	args := []string{"backup", folder}
	if o.wantsKey {
		args = append(args, "--recovery-key", o.path("r.pub"))
	}
	if o.wantsKey = !o.run("", args...); !o.wantsKey {
		o.backedUp(folder)
	}
}
