package wire

import (
	"graven/internal/sql"
	"graven/internal/sql/types"

	"github.com/jackc/pgx/v5/pgproto3"
)

// describe tells what columns rows have; nothing if there are no rows. Rows may have no columns.
func (c *conn) describe(columns []sql.Column, formats []int16) bool {
	if columns == nil {
		return false
	}
	d := &pgproto3.RowDescription{}
	for i, a := range columns {
		d.Fields = append(d.Fields, pgproto3.FieldDescription{
			Name: []byte(a.Name), DataTypeOID: a.Type.OID(), DataTypeSize: a.Type.Size(), TypeModifier: a.Type.Modifier(), Format: format(formats, i),
			TableOID: uint32(a.Table), TableAttributeNumber: uint16(a.Place),
		})
	}
	c.out.Send(d)
	return true
}

// format is 0 for text and 1 for binary. One that is given stands for all.
func format(formats []int16, i int) int16 {
	switch {
	case len(formats) == 0:
		return 0
	case len(formats) == 1:
		return formats[0]
	case i < len(formats):
		return formats[i]
	}
	return 0
}

// values writes a row as it goes over the wire.
func (c *conn) values(columns []sql.Column, formats []int16, row []any) [][]byte {
	out := make([][]byte, len(row))
	for i, v := range row {
		switch {
		case v == nil:
		case format(formats, i) == 1:
			out[i] = types.AppendBinary([]byte{}, columns[i].Type, v)
		default:
			out[i] = append([]byte{}, c.session.FormatValue(columns[i].Type, v)...)
		}
	}
	return out
}
