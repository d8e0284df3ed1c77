package spelling

import (
	"strings"
	"testing"
)

func TestNumber(t *testing.T) {
	for text, want := range map[string]string{ // with a decimal point | with a decimal comma
		"12": "12|12", "-1,234": "-1234|-1.234", "1.234": "1.234|1234", "0,123": "|0.123", "1,234.5": "1234.5|", "1.234.567,50": "|1234567.50",
		"1\u00a0234,5": "|1234.5", "1'234.5": "1234.5|", "−3": "-3|-3", "(1.5)": "-1.5|", "2-": "-2|-2", "1.25E+01": "1.25E+01|", ".5": ".5|",
		"9,-": "|9.00", "CHF 9.--": "9.00|", "1.250,– €": "|1250.00", "-9,-": "|-9.00", "9,50-": "|-9.50", ",-": "|",
		"12,34,5": "|", "1234,567": "|1234.567", "1,23.4": "|", "1 234.567,8": "|", "": "|", "-": "|", ".": "|", "1e": "|", "--1": "|", "12 kg": "|",
	} {
		point, _ := Number(text, Point)
		comma, _ := Number(text, Comma)
		if got := point + "|" + comma; got != want {
			t.Errorf("%q reads as %s, expected %s", text, got, want)
		}
	}
	for _, text := range []string{"007", "+49", "12E3", "NaN", "(1)", "1."} {
		if _, traits := Number(text, Point); traits&Doubtful == 0 {
			t.Errorf("%q would make a column numeric", text)
		}
	}
}

func TestDates(t *testing.T) {
	for text, want := range map[string]string{ // DMY | MDY | YMD
		"03/04/2021": "2021-04-03|2021-03-04|", "31.1.2024": "2024-01-31||", "1/31/2024 12:05 AM": "|2024-01-31 00:05:00|",
		"03/04/50": "1950-04-03|1950-03-04|", "03-04-21": "2021-04-03|2021-03-04|2003-04-21",
		"2024/2/29": "2024-02-29", "31 Jan 2024": "2024-01-31", "March 4, 2021": "2021-03-04",
		"2021-03-04T10:00:00,5+0530": "2021-03-04 10:00:00.5+05:30", "2021-03-04 10:00Z": "2021-03-04 10:00:00+00:00",
		"2023-02-29": "", "1.2.3": "", "1/2-2021": "", "44259": "", "2021-03-04 25:00": "", "2021-03-04x": "", "today": "",
	} {
		if !strings.Contains(want, "|") {
			want += "|" + want + "|" + want
		}
		if dates, _ := Dates(text, 1950); strings.Join(dates[:], "|") != want {
			t.Errorf("%q reads as %q, expected %s", text, dates, want)
		}
	}
}
