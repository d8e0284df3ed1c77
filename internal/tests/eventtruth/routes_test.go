//go:build unix

package eventtruth

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

type object = map[string]any

// route is a way from a machine into a stream.
type route struct {
	name      string
	file      bool // its events need not be new
	values    bool // it takes JSON as a program's values
	continues int  // how many of the continuations it keeps with their line
	send      func(t *testing.T, s *site, logs []*log)
}

func (r *route) takes(f form) bool {
	if r.values {
		return f.isJSON()
	}
	return !f.is(onlyLive)
}

// deliver sends logs, and gives the events that happen meanwhile their time.
func (r *route) deliver(t *testing.T, s *site, logs ...*log) {
	start := time.Now().Truncate(time.Second) // as a shipper may write it
	r.send(t, s, logs)
	for _, l := range logs {
		l.sent = retention.Dates{From: start, Before: time.Now()}
		for _, e := range l.events {
			if l.live {
				e.happened = l.sent
			}
		}
	}
}

var routes = []*route{
	{name: "file", file: true, continues: 3, send: each(addFile)},
	{name: "pipe", continues: 3, send: each(addPipe)},
	{name: "post", continues: 3, send: each(func(t *testing.T, s *site, l *log) { s.post(t, l.stream.name, "text/plain", []byte(textOf(l))) })},
	{name: "docker", continues: 3, send: shipper(func(line string, read time.Time) object {
		return object{"log": line + "\n", "stream": "stdout", "time": read.Format(time.RFC3339Nano)}
	})},
	{name: "fluent-bit", continues: 3, send: shipper(func(line string, read time.Time) object {
		return object{"date": float64(read.UnixMilli()) / 1000, "log": line}
	})},
	{name: "vector", continues: 2, send: shipper(func(line string, read time.Time) object {
		return object{"timestamp": read.Format(time.RFC3339Nano), "message": line, "source_type": "file"}
	})},
	{name: "filebeat", continues: 2, send: shipper(func(line string, read time.Time) object {
		return object{"@timestamp": read.Format(time.RFC3339), "message": line, "log": object{"file": object{"path": "/var/log/app.log"}}}
	})},
	{name: "otlp-observed", send: collector("observedTimeUnixNano")},
	{name: "otlp-timed", send: collector("timeUnixNano")},
	{name: "go-lines", send: each(appendInGo)},
	{name: "go-values", values: true, send: each(appendInGo)},
	{name: "python-lines", send: appendIn(python)},
	{name: "python-values", values: true, send: appendIn(python)},
	{name: "typescript-lines", send: appendIn(typeScript)},
	{name: "typescript-values", values: true, send: appendIn(typeScript)},
}

func each(send func(*testing.T, *site, *log)) func(*testing.T, *site, []*log) {
	return func(t *testing.T, s *site, logs []*log) {
		for _, l := range logs {
			send(t, s, l)
		}
	}
}

func textOf(l *log) string { return strings.Join(l.lines(), "\n") + "\n" }

func addFile(t *testing.T, s *site, l *log) {
	const invalidArgument = 2
	name := filepath.Join(t.TempDir(), "app.log")
	must(t, os.WriteFile(name, []byte(textOf(l)), 0o600))
	cmd := s.command(s.url, "events", "add", l.stream.name, name)
	_, err := cmd.Output()
	exit, failed := errors.AsType[*exec.ExitError](err)
	if l.refused = failed && exit.ExitCode() == invalidArgument && !l.form.is(sure); !l.refused {
		must(t, explained(cmd, err))
	}
}

func addPipe(t *testing.T, s *site, l *log) {
	cmd := s.command(s.url, "events", "add", l.stream.name, "-")
	cmd.Stdin = strings.NewReader(textOf(l))
	output(t, cmd)
}

// shipper posts each line inside an object that has the time of reading.
func shipper(wrap func(line string, read time.Time) object) func(*testing.T, *site, []*log) {
	return each(func(t *testing.T, s *site, l *log) {
		var list []object
		for _, e := range l.events {
			wrapped := wrap(e.line, time.Now().UTC())
			if l.stream.subjects {
				wrapped["attributes"] = object{"user": e.name}
			}
			list = append(list, wrapped)
		}
		body, err := json.Marshal(list)
		must(t, err)
		s.post(t, l.stream.name, "application/json", body)
	})
}

// collector posts each line as the body of a record of OTLP, with the time of reading in a member.
func collector(member string) func(*testing.T, *site, []*log) {
	return each(func(t *testing.T, s *site, l *log) {
		var records []object
		for _, e := range l.events {
			record := object{member: fmt.Sprint(time.Now().UnixNano()), "body": object{"stringValue": e.line}}
			if l.stream.subjects {
				record["attributes"] = []object{{"key": "user", "value": object{"stringValue": e.name}}}
			}
			records = append(records, record)
		}
		body, err := json.Marshal(object{"resourceLogs": []object{{"scopeLogs": []object{{"logRecords": records}}}}})
		must(t, err)
		s.post(t, l.stream.name+"/v1/logs", "application/json", body)
	})
}

// arguments returns a log as a library takes it.
func arguments(l *log) (list []any) {
	for _, line := range l.lines() {
		if l.route.values {
			list = append(list, json.RawMessage(line))
		} else {
			list = append(list, line)
		}
	}
	return list
}

func appendInGo(t *testing.T, s *site, l *log) {
	_, err := s.dial(t, s.url).AppendEvents(t.Context(), l.stream.name, arguments(l), events.AppendOptions{})
	must(t, err)
}

func appendIn(lang language) func(*testing.T, *site, []*log) {
	return func(t *testing.T, s *site, logs []*log) {
		requests := []object{}
		for _, l := range logs {
			requests = append(requests, object{"stream": l.stream.name, "events": arguments(l)})
		}
		lang.call(t, s, s.url, requests, new([]any))
	}
}
