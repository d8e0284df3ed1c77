package wire

import (
	"bytes"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"graven/sql"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
)

// copy runs a COPY: from the client into a table, or the other way.
func (c *conn) copy(st *syntax.Copy) error {
	if err := c.may(st); err != nil {
		return err
	}
	if st.From {
		return c.copyIn(st)
	}
	return c.copyOut(st)
}

func (c *conn) copyOut(st *syntax.Copy) error {
	p, err := c.session.Prepare(st.Selection(), nil)
	if err != nil {
		return err
	}
	defer p.Close()
	columns := p.Columns()
	overall, codes, formats := copyFormat(st, len(columns))
	c.out.Send(&pgproto3.CopyOutResponse{OverallFormat: overall, ColumnFormatCodes: codes})
	before := "" // what stands in one message with the first row: some clients want each row in one of its own
	if st.Binary {
		before = binaryHeader
	}
	sendText := func(text []byte) error {
		if before != "" {
			text, before = append([]byte(before), text...), ""
		}
		c.out.Send(&pgproto3.CopyData{Data: text})
		return c.sent(text)
	}
	var names []string
	var header [][]byte
	for _, a := range columns {
		names, header = append(names, a.Name), append(header, []byte(a.Name))
	}
	if st.Header {
		if err := sendText(line(st, nil, header)); err != nil {
			return err
		}
	}
	ctx, end := c.running()
	defer end()
	tag, err := p.Run(ctx, nil, func(row []any) error { return sendText(line(st, names, c.values(columns, formats, row))) })
	if err != nil {
		return err
	}
	if st.Binary {
		if err := sendText([]byte(binaryEnd)); err != nil {
			return err
		}
	}
	c.out.Send(&pgproto3.CopyDone{})
	c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(strings.Replace(tag, "SELECT", "COPY", 1))})
	return nil
}

// copyFormat is what both sides are told about the format.
func copyFormat(st *syntax.Copy, columns int) (overall byte, codes []uint16, formats []int16) {
	codes = make([]uint16, columns)
	if !st.Binary {
		return 0, codes, nil
	}
	for i := range codes {
		codes[i] = 1
	}
	return 1, codes, []int16{1}
}

// maxCopy bounds what one COPY brings, in bytes: all of it is one transaction of the ledger.
const maxCopy = 64 << 20

// copyPart is how many bytes of a COPY in parts are taken at a time.
const copyPart = 4 << 20

// copyIn takes rows from the client. They are one transaction, or with graven.copy_in_parts many.
func (c *conn) copyIn(st *syntax.Copy) (err error) {
	in, err := c.session.CopyIn(st)
	if err != nil {
		return err
	}
	defer in.Close()
	overall, codes, _ := copyFormat(st, len(in.Columns()))
	c.out.Send(&pgproto3.CopyInResponse{OverallFormat: overall, ColumnFormatCodes: codes})
	if err := c.out.Flush(); err != nil {
		return err
	}
	var text bytes.Buffer
	lines := 0 // so many were taken
	kept := c.kept
	defer func() { c.kept, err = kept, in.Told(err) }()
	for done, over := false, false; !done; c.kept = kept + text.Len() {
		msg, err := c.receive()
		if err != nil {
			return err
		}
		switch m := msg.(type) {
		case *pgproto3.CopyData:
			if !over {
				text.Write(m.Data)
			}
		case *pgproto3.CopyDone:
			done = true
		case *pgproto3.CopyFail:
			return sqlstate.New(sqlstate.Canceled, "COPY from stdin failed: %s", m.Message)
		case *pgproto3.Flush, *pgproto3.Sync:
		default:
			return sqlstate.New(sqlstate.ProtocolViolation, "unexpected message of type %T during COPY", msg)
		}
		if text.Len() > maxCopy {
			return sqlstate.New(sqlstate.LimitExceeded, "the COPY data exceeds %d bytes; split it, or use the text format with SET graven.copy_in_parts = on", maxCopy)
		}
		if done || !in.InParts() || st.CSV || st.Binary || text.Len() < copyPart {
			continue
		}
		whole := wholeRows(text.Bytes())
		if len(whole) == 0 {
			continue
		}
		if _, err := c.insertCopied(st, in, string(whole), lines); err != nil {
			return err
		}
		lines += bytes.Count(whole, []byte("\n"))
		if over = ended(whole); over {
			text.Reset()
		}
		text.Next(len(whole))
		next := *st
		next.Header, st = false, &next
	}
	tag, err := c.insertCopied(st, in, text.String(), lines)
	if err == nil {
		c.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	}
	return err
}

// wholeRows are the rows of a text that have come to their ends. A newline behind a backslash is in a value.
func wholeRows(text []byte) []byte {
	for end := len(text); ; {
		if end = bytes.LastIndexByte(text[:end], '\n'); end < 0 {
			return nil
		}
		if (end-len(bytes.TrimRight(text[:end], `\`)))%2 == 0 {
			return text[:end+1]
		}
	}
}

// ended reports whether there is the line that ends a COPY.
func ended(text []byte) bool {
	return bytes.HasPrefix(text, []byte("\\.\n")) || bytes.Contains(text, []byte("\n\\.\n")) || bytes.Contains(text, []byte("\n\\.\r\n"))
}

func (c *conn) insertCopied(st *syntax.Copy, in *sql.CopyIn, text string, lines int) (tag string, err error) {
	rows := fields(st, text, in.Columns(), lines)
	if err := c.may(st); err != nil { // once more: the rows may have been long in coming
		return "", err
	}
	ctx, end := c.running()
	defer end()
	return in.Run(ctx, rows)
}
