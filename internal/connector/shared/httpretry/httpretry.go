// Package httpretry decides whether and when a failed HTTP request is worth another try.
package httpretry

import (
	"crypto/tls"
	"errors"
	"net/http"
	"strconv"
	"time"
)

// maxPause keeps a wrong header from stopping a connector for good.
const maxPause = time.Hour

// Temporary reports whether the same request may get a better answer later.
func Temporary(r *http.Response) bool {
	switch r.StatusCode {
	case http.StatusRequestTimeout, http.StatusLocked, http.StatusTooEarly, http.StatusTooManyRequests:
		return true
	case http.StatusForbidden, http.StatusConflict, http.StatusRequestEntityTooLarge: // Some rate limits answer 403.
		return r.Header.Get("Retry-After") != ""
	}
	return r.StatusCode >= http.StatusInternalServerError
}

// Denied reports whether the server or a proxy has refused the credentials.
func Denied(status int) bool {
	return status == http.StatusUnauthorized || status == http.StatusForbidden || status == http.StatusProxyAuthRequired
}

// Untrusted reports whether the server has a certificate that the client does not accept, or does not speak TLS.
func Untrusted(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(tls.RecordHeaderError)) ||
		errors.Is(err, http.ErrSchemeMismatch)
}

// Pause returns what Retry-After asks for, in seconds or as a date, up to an hour.
func Pause(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	until, err := http.ParseTime(text)
	if err != nil {
		seconds, _ := strconv.ParseUint(text, 10, 32) // It is 0 for other text, and the maximum for a larger number.
		return min(time.Duration(seconds)*time.Second, maxPause)
	}
	now, err := http.ParseTime(h.Get("Date")) // The server's clock may differ from ours.
	if err != nil {
		now = time.Now()
	}
	return min(max(until.Sub(now), 0), maxPause)
}
