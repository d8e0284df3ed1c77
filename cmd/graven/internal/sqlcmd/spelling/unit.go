package spelling

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	digits = "0123456789"
	spaces = " \u00a0\u202f"
)

// currencyNames are those that are rarely anything else. Many codes of ISO 4217, such as TOP and PHP, also begin names.
var currencyNames = strings.Fields("EUR USD GBP CHF JPY CNY INR CAD AUD NZD SEK NOK DKK PLN CZK HUF BRL MXN ZAR TL kr zł Kč lei Fr Rs Rp Ft руб 円 元")

// CutUnit removes a currency or a percent sign before or after a number, as in -$5, R$ 5, (5 kr) and 5%.
// It returns text unchanged if there is none.
func CutUnit(text string) (bare, unit string) {
	if text == "" || allDigits(text[:1]) && allDigits(text[len(text)-1:]) {
		return text, ""
	}
	first, last := strings.IndexAny(text, digits), strings.LastIndexAny(text, digits)
	if first < 0 {
		return text, ""
	}
	for _, affix := range []string{text[:first], text[last+1:]} {
		unit = strings.Trim(affix, "-−–—+()'.,"+spaces)
		before, after, _ := strings.Cut(text, unit)
		if slices.Contains(currencyNames, unit) {
			if after = strings.TrimPrefix(after, "."); allDigits(after) {
				continue // USD100 is as likely a code
			}
		} else if !isUnitSign(unit) {
			continue
		}
		return strings.TrimRight(before, spaces) + strings.TrimLeft(after, spaces), unit
	}
	return text, ""
}

// isUnitSign reports whether text is a percent sign, or a currency sign after at most two letters for its country.
// Cents are left out, because other amounts of their column may be in whole units.
func isUnitSign(text string) bool {
	sign, size := utf8.DecodeLastRuneInString(text)
	country := text[:len(text)-size]
	return text == "%" || unicode.Is(unicode.Sc, sign) && sign != '¢' && len(country) <= 2 && strings.TrimFunc(country, unicode.IsUpper) == ""
}

var markers = strings.Fields(`na n/a n.a. nan nat null (null) <na> none nil \n unknown missing tbd k.a. #n/a #nv #value! #ref! #div/0!`)

// IsMarker reports whether text is a usual way to write a missing value: a word such as n/a, or signs such as a dash.
func IsMarker(text string) bool {
	if text == "" || len(text) > 8 || isUnitSign(text) {
		return false
	}
	return slices.Contains(markers, strings.ToLower(text)) || !strings.ContainsFunc(text, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) })
}
