package tables

import "testing"

func TestVaultsShareOneBoundForColumns(t *testing.T) {
	var first, second Columns
	first.Share(1000)
	second.Share(1000)
	table := &Table{}
	keep := func(c *Columns, size int) { c.keep(&keptTable{table: table, user: c.shared, size: size}) }
	keep(&first, 600)
	keep(&second, 300)
	if a, b := first.find(table).size, second.find(table).size; a != 600 || b != 300 {
		t.Errorf("within the bound, %d and %d bytes are kept", a, b)
	}
	keep(&second, 500)
	if a, b := first.find(table).size, second.find(table).size; a != 0 || b != 500 {
		t.Errorf("above it, %d and %d bytes are kept", a, b)
	}
}
