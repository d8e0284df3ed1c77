package demo

// This file fills a second store with invented data, and serves it.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
)

const sampleStore = "samples"

// sampleDocuments are written in this order. A key that occurs again gets another version.
var sampleDocuments = []struct{ key, actor, reason, text string }{
	{"contracts/office-lease.txt", "legal", "signed by both parties", "Office lease\n\nTerm: 3 years\nRent: 2,400 euros a month\nNotice: 3 months"},
	{"contracts/cleaning.txt", "legal", "signed by both parties", "Cleaning contract\n\nTwice a week\nFee: 380 euros a month"},
	{"policies/travel.txt", "office", "first edition", "Travel policy\n\nTake the train for trips under 4 hours.\nHotels: up to 110 euros a night."},
	{"policies/passwords.txt", "office", "first edition", "Password policy\n\nUse the password manager.\nUse a second factor wherever one is offered."},
	{"invoices/paid/1001.txt", "accounts", "received by mail", "Invoice 1001\n\n12 crates of pears\nTotal: 216.00 euros"},
	{"invoices/paid/1002.txt", "accounts", "received by mail", "Invoice 1002\n\n5 crates of plums\nTotal: 950.00 euros"},
	{"invoices/open/1003.txt", "accounts", "received by mail", "Invoice 1003\n\n30 crates of apples\nTotal: 420.00 euros"},
	{"invoices/paid/1002.txt", "accounts", "typing error in the total", "Invoice 1002\n\n5 crates of plums\nTotal: 95.00 euros"},
	{"policies/travel.txt", "office", "hotel prices have risen", "Travel policy\n\nTake the train for trips under 4 hours.\nHotels: up to 130 euros a night."},
	{"contracts/office-lease.txt", "legal", "first amendment: rent", "Office lease\n\nTerm: 3 years\nRent: 2,550 euros a month\nNotice: 3 months"},
	{"contracts/office-lease.txt", "legal", "second amendment: term", "Office lease\n\nTerm: 5 years\nRent: 2,550 euros a month\nNotice: 6 months"},
}

var sampleStatements = []string{
	"CREATE TABLE orders (id int PRIMARY KEY, item text NOT NULL, crates int NOT NULL, total numeric(8,2), state text)",
	"INSERT INTO orders VALUES (1001, 'pears', 12, 216, 'open'), (1002, 'plums', 5, 95, 'open'), (1003, 'apples', 30, 420, 'open')",
	"UPDATE orders SET state = 'paid' WHERE id < 1003",
}

// sampleEvents returns a day of sign-ins that ends at now, as lines of JSON.
func sampleEvents(now time.Time) string {
	const count = 48
	users := []string{"legal", "office", "accounts"}
	var lines []string
	for i := range count {
		result := "ok"
		if i%7 == 3 {
			result = "wrong password"
		}
		at := now.Add(time.Duration(i-count) * 30 * time.Minute).UTC().Format(time.RFC3339)
		lines = append(lines, fmt.Sprintf(`{"time":%q,"user":%q,"address":"192.0.2.%d","result":%q}`, at, users[i%len(users)], 10+i%5, result))
	}
	return strings.Join(lines, "\n")
}

func (d *demo) fillSamples() {
	write := func(input string, argv ...string) {
		d.exec(step{argv: append(argv, "--store", sampleStore), input: input, piped: true})
	}
	write("", "init")
	write("", "retention", "set", "invoices", "--keep", "60d")
	write("", "retention", "bind", "invoices", "--prefix", "invoices/")
	write("", "retention", "set", "personal", "--encrypt")
	write("Please deliver on Fridays.", "put", "letters/delivery.txt", "--type", "text/plain", "--actor", "office", "--class", "personal", "--data-subject", "customer-17")
	for _, doc := range sampleDocuments {
		write(doc.text, "put", doc.key, "--type", "text/plain", "--actor", doc.actor, "--reason", doc.reason)
	}
	for _, statement := range sampleStatements {
		write("", "sql", statement, "--actor", "accounts")
	}
	write(sampleEvents(d.a.Now), "events", "add", "sign-ins", "-", "--actor", "office")
	write("", "hold", "place", "lease-dispute", "--prefix", "contracts/", "--actor", "legal", "--reason", "dispute about the rent")
}

// serveSamples serves the sample store on a free port of the loopback address, until the context ends.
func (d *demo) serveSamples() error {
	const logFile = "serve.log"
	vkey, _, _ := strings.Cut(d.exec(step{argv: []string{"key", "--store", sampleStore}, piped: true}), "\n")
	log, err := os.Create(logFile)
	if err != nil {
		return err
	}
	defer log.Close()
	ctx, stop := context.WithCancel(d.ctx)
	defer stop()
	announcement, out := io.Pipe()
	ended := make(chan int)
	go func() {
		code := d.graven(ctx, []string{"serve", "--store", sampleStore, "--listen", "127.0.0.1:0", "--json"}, strings.NewReader(""), out, log)
		_ = out.Close() // it cannot fail
		ended <- code
	}()
	var served struct{ Web, Token string }
	if json.NewDecoder(announcement).Decode(&served) == nil {
		d.say("A console with sample data is running. Open it and paste the token. Ctrl-C ends the demo.")
		d.say("To try an erasure, name the person customer-17.")
		d.print("web    " + served.Web)
		d.print("token  " + served.Token)
		d.print("key    " + vkey)
	}
	if d.err != nil {
		stop()
	}
	_, _ = io.Copy(io.Discard, announcement) // until the server has ended
	if code := <-ended; code != cli.ExitOK && ctx.Err() == nil {
		text, err := os.ReadFile(logFile)
		return errors.Join(fmt.Errorf("the demonstration failed: graven serve: exit code %d: %s", code, strings.TrimSpace(string(text))), err)
	}
	return d.err
}
