package matrix

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"graven/internal/server/relp"
)

// shipperCodes are those of the event routes. A shipper must keep its events while a failure can end.
var shipperCodes = codes{"401", "403", "503", "503", "503"}

// personField has the data subject of an event.
const personField = "attributes.person"

// An event has the same fields by every way in.
type event struct{ person, body string }

func jsonLines(events ...event) (text string) {
	for _, e := range events {
		text += fmt.Sprintf(`{"attributes":{"person":%q},"body":%q}`+"\n", e.person, e.body)
	}
	return text
}

// A shipper sends events to a stream through the entry node.
type shipper func(c *cell, as login, stream string, events ...event) error

// write makes a shipper a row of ways.
func (ship shipper) write(c *cell, as login, name string) error {
	return ship(c, as, name, event{"ada", "a value"})
}

// writeSample makes a shipper a row of boundWays.
func (ship shipper) writeSample(s *sample) error {
	if s.encrypted {
		s.succeeds(http.MethodPut, s.streamPath(s.id), fmt.Sprintf(`{"subject":%q}`, personField))
	}
	return ship(s.cell, s.writer, s.id, event{s.id, s.value})
}

func byEventsAdd(s *sample) error {
	if s.encrypted {
		must(s.t, s.graven("", "events", "set", s.id, "--subject-field", personField))
	}
	return s.graven(jsonLines(event{s.id, s.value}), "events", "add", s.id, "-")
}

func (c *cell) streamPath(stream string) string { return "/events/" + c.vault + "/" + stream }

// declareStream lets a rule meet the write of a batch. In a new stream it would meet the declaration first.
func declareStream(c *cell, name string) { c.succeeds(http.MethodPut, c.streamPath(name), "{}") }

// batches returns the keys of a stream.
func (c *cell) batches(stream string) (keys []string) {
	c.t.Helper()
	for line := range strings.Lines(c.admin("list", "events/"+stream+"/", "-o", "json")) {
		var entry struct{ Key string }
		c.decode(line, &entry)
		keys = append(keys, entry.Key)
	}
	if len(keys) == 0 {
		c.t.Fatalf("the stream %s has no batch", stream)
	}
	return keys
}

func shipByCommand(c *cell, as login, stream string, events ...event) error {
	return c.commandAs(as, "events", "add", stream, c.write(c.t, c.file(c.entry.name+"."+stream), jsonLines(events...)))
}

func shipByHTTP(c *cell, as login, stream string, events ...event) error {
	return c.postEvents(as, c.streamPath(stream), jsonLines(events...))
}

func shipByOTLP(c *cell, as login, stream string, events ...event) error {
	var records []string
	for _, e := range events {
		records = append(records, fmt.Sprintf(`{"attributes":[{"key":"person","value":{"stringValue":%q}}],"body":{"stringValue":%q}}`, e.person, e.body))
	}
	return c.postEvents(as, c.streamPath(stream)+"/v1/logs", `{"resourceLogs":[{"scopeLogs":[{"logRecords":[`+strings.Join(records, ",")+`]}]}]}`)
}

func (c *cell) postEvents(as login, path, body string) error {
	r := c.requestAs(as, http.MethodPost, c.entry.url+path, body)
	r.Header.Set("Content-Type", "application/json")
	header, _, err := exchange(r, http.StatusOK)
	if err != nil && strings.HasPrefix(err.Error(), "503:") && header.Get("Retry-After") == "" {
		return fmt.Errorf("no Retry-After: %w", err)
	}
	return err
}

// shipByRELP runs the RELP listener in this process, and passes its requests to the entry node with the login's token. A
// node's own listener has one stream and requires TLS on all ports, so only TestEvents uses that. The error is the node's.
func shipByRELP(c *cell, as login, stream string, events ...event) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	var refusal error
	forward := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // it is in memory
		status := http.StatusOK
		if refusal = c.postEvents(as, r.URL.Path, string(body)); refusal != nil {
			status = http.StatusServiceUnavailable
		}
		w.WriteHeader(status)
	}
	listener := &relp.Listener{Handler: http.HandlerFunc(forward), Path: c.streamPath(stream), TLS: testTLS(), Logger: slog.New(slog.DiscardHandler)}
	ctx, stop := context.WithCancel(c.t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { listener.Serve(ctx, l) })
	err = sendRELP(l.Addr().String(), events)
	stop()
	if serving.Wait(); err != nil && refusal != nil {
		return refusal
	}
	return err
}

// shipToRELPPort uses the node's own listener, whose flags name the stream. The certificate selects the grant.
func shipToRELPPort(c *cell, _ login, _ string, events ...event) error {
	return sendRELP(c.entry.flag("--relp-listen"), events)
}

// sendRELP succeeds if the session opens and each event is acknowledged.
func sendRELP(address string, events []event) error {
	conn, err := tls.Dial("tcp", address, testTLS())
	if err != nil {
		return err
	}
	defer conn.Close()
	in, number := bufio.NewReader(conn), 0
	call := func(command, data string) error {
		number++
		_, err := fmt.Fprintf(conn, "%d %s %d %s\n", number, command, len(data), data)
		var answered, length int
		if err == nil {
			_, err = fmt.Fscanf(in, "%d rsp %d", &answered, &length)
		}
		if err != nil {
			return fmt.Errorf("no answer to %s: %w", command, err)
		}
		text := make([]byte, length+2) // with the blank before it and the line feed after it
		if _, err := io.ReadFull(in, text); err != nil || answered != number || !strings.HasPrefix(string(text), " 200 ") {
			return errors.Join(fmt.Errorf("the answer %d to %s is %q", answered, command, text), err)
		}
		return nil
	}
	if err = conn.SetDeadline(time.Now().Add(longEnough)); err == nil {
		err = call("open", "relp_version=0\ncommands=syslog")
	}
	for i := 0; err == nil && i < len(events); i++ {
		err = call("syslog", jsonLines(events[i]))
	}
	return err
}
