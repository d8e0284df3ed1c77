package private

import (
	"testing"

	"golang.org/x/sys/windows"
)

func TestAccessLists(t *testing.T) {
	const owner, other = "S-1-5-21-1-2-3-1001", "S-1-5-21-1-2-3-1002"
	for list, private := range map[string]bool{
		"D:(A;;FA;;;" + owner + ")(A;;FA;;;SY)(A;;FA;;;BA)": true,
		"D:":                                    true,
		"D:(D;;FA;;;WD)":                        true,
		"D:(A;OIIO;FA;;;WD)":                    true, // only for the files in a folder
		"D:(A;;0x80;;;WD)":                      true, // only the attributes
		"":                                      false,
		"D:(A;;FR;;;BU)":                        false,
		"D:(A;ID;FW;;;AU)":                      false,
		"D:(A;;WD;;;WD)":                        false,
		"D:(A;;FA;;;SY)(A;;GR;;;" + other + ")": false,
	} {
		sd, err := windows.SecurityDescriptorFromString("O:" + owner + list)
		if err != nil {
			t.Fatalf("%s: %v", list, err)
		}
		if got := keepsOthersOut(sd); got != private {
			t.Errorf("%q: private is %v, expected %v", list, got, private)
		}
	}
}
