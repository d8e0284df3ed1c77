package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/internal/sql/wire"
)

// In these statements, # is the id of a marked row, which is read under the purpose "row#".
var (
	markerPurposes = []string{
		"SET graven.purpose = 'row#'",
		"SET LOCAL graven.purpose = 'row#'",
		"SELECT set_config('graven.purpose', 'row#', true)",
		"SELECT set_config('graven.purpose', 'row' || #, false)",
	}
	markerReads = []string{
		"SELECT note FROM charts WHERE id = #",
		"SELECT set_config('graven.purpose', 'other', false), note FROM charts WHERE id = #",
		"SELECT note, repeat('x', 40000) FROM charts, generate_series(1, 3) WHERE id = #",
		"DECLARE c# CURSOR FOR SELECT note FROM charts WHERE id = #; FETCH c#",
		"PREPARE p# AS SELECT note FROM charts WHERE id = #; EXECUTE p#",
		"COPY (SELECT note FROM charts WHERE id = #) TO STDOUT",
		"UPDATE charts SET note = note WHERE id = # RETURNING note",
		"CREATE TEMP TABLE t# AS SELECT note FROM charts WHERE id = #; DROP TABLE IF EXISTS absent; SELECT note FROM t#",
		"SELECT length(set_config('app.parked', note, false)) FROM charts WHERE id = #; SHOW app.parked",
		"SELECT length(set_config('application_name', note, false)) FROM charts WHERE id = #",
	}
	markerErrors = []string{
		"SELECT note::int FROM charts WHERE id = #",
		"SELECT current_setting(note) FROM charts WHERE id = #",
		"SELECT note, 1 / (3 - n) FROM charts, generate_series(1, 3) AS g(n) WHERE id = #",
		"INSERT INTO charts SELECT 9, note FROM charts WHERE id = #",
		"INSERT INTO children SELECT 0, note FROM charts WHERE id = #",
		"INSERT INTO children SELECT 1, note FROM charts WHERE id = #; COMMIT",
	}
	markerEndings = []string{
		"COMMIT",
		"ROLLBACK",
		"RESET ALL; COMMIT",
		"SELECT 1/0",
		"SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(60)",
		"SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)",
	}
)

// trySQL sends each way of reading by each transport, in a transaction with other reads and a random ending.
func (m *markedServer) trySQL() {
	for _, read := range slices.Concat(markerReads, markerErrors) {
		shown := false
		for _, transport := range []string{"one message", "messages", "pipeline", "HTTP batch"} {
			for range 2 {
				script, reader := m.newScript(read), m.newReader("")
				for _, k := range m.markersIn(m.runScript(reader, transport, script)) {
					shown = shown || k.purpose == "row0"
					m.seen = append(m.seen, sighting{k.key, reader.Grant.Actor, k.purpose, transport + ": " + strings.Join(script, "; ")})
				}
			}
		}
		if !shown {
			m.t.Errorf("%s shows no marker", read)
		}
	}
}

// newScript ends with a read of row 0.
func (m *markedServer) newScript(read string) []string {
	pick := func(list []string) string { return list[m.random.IntN(len(list))] }
	text := "BEGIN; "
	for id := m.random.IntN(markedRows); id > 0; id-- {
		text += strings.ReplaceAll(pick(markerPurposes)+"; "+pick(markerReads)+"; ", "#", fmt.Sprint(id))
	}
	text += strings.ReplaceAll(pick(markerPurposes)+"; "+read, "#", "0")
	if !strings.HasSuffix(read, "COMMIT") {
		text += "; " + pick(markerEndings)
	}
	return strings.Split(text, "; ")
}

// runScript returns all bytes that the reader receives.
func (m *markedServer) runScript(reader markerReader, transport string, script []string) []byte {
	var messages []pgproto3.FrontendMessage
	answers := 1
	switch transport {
	case "one message":
		messages = append(messages, &pgproto3.Query{String: strings.Join(script, "; ")})
	case "messages":
		for _, text := range script {
			messages = append(messages, &pgproto3.Query{String: text})
		}
		answers = len(script)
	case "pipeline":
		for _, text := range script {
			messages = append(messages, &pgproto3.Parse{Query: text}, &pgproto3.Bind{}, &pgproto3.Execute{MaxRows: m.random.Uint32N(2)}, &pgproto3.Execute{})
		}
		messages = append(messages, &pgproto3.Sync{})
	default:
		var batch []wire.Request
		for _, text := range script {
			batch = append(batch, wire.Request{SQL: text})
		}
		body, err := json.Marshal(batch)
		m.must(err)
		return m.receive(m.h1, m.request(reader.Token, "POST", m.URL+"/sql/main", string(body)), false)
	}
	session := m.openSession(reader, messages)
	defer session.Close()
	return m.receiveMessages(bufio.NewReader(session), 1+answers, m.random.IntN(4) == 0)
}

// openSession logs in at the SQL port or through HTTP, and sends messages without waiting for answers.
func (m *markedServer) openSession(reader markerReader, messages []pgproto3.FrontendMessage) io.ReadCloser {
	start := &pgproto3.StartupMessage{
		ProtocolVersion: pgproto3.ProtocolVersionNumber,
		Parameters:      map[string]string{"user": reader.Grant.Actor, "database": "main", "graven.purpose": defaultPurpose},
	}
	after := func(login ...pgproto3.FrontendMessage) (data []byte) {
		for _, message := range slices.Concat(login, messages) {
			var err error
			data, err = message.Encode(data)
			m.must(err)
		}
		return data
	}
	if m.random.IntN(3) == 0 {
		sessions := m.URL + "/sql/main/sessions"
		a, err := m.h1.Do(m.request(reader.Token, "POST", sessions, ""))
		m.must(err)
		m.receive(m.h1, m.request(reader.Token, "POST", sessions+"/"+a.Header.Get("Graven-Session")+"?offset=0", string(after(start))), false)
		return a.Body
	}
	address, err := url.Parse(m.SQL)
	m.must(err)
	conn, err := new(net.Dialer).DialContext(m.t.Context(), "tcp", address.Host)
	m.must(err)
	_, err = conn.Write(after(start, &pgproto3.PasswordMessage{Password: reader.Token}))
	m.must(err)
	return conn
}

// receiveMessages reads until so many ReadyForQuery messages or a fatal error have come. With hangUp, it stops at the
// first marker.
func (m *markedServer) receiveMessages(in *bufio.Reader, answers int, hangUp bool) (received []byte) {
	for answers > 0 {
		head, err := in.Peek(5)
		if err != nil {
			break
		}
		message := make([]byte, 1+binary.BigEndian.Uint32(head[1:]))
		n, _ := io.ReadFull(in, message) // after an error, the next Peek fails too
		received = append(received, message[:n]...)
		switch {
		case message[0] == 'Z':
			answers--
		case message[0] == 'E' && strings.HasPrefix(string(message[5:]), "SFATAL"), hangUp && m.markersIn(message) != nil:
			return received
		}
	}
	return received
}
