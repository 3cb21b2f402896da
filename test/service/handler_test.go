package service

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/flink-go/flink-go/api/service"
)

func TestHandlerCountsBodiesWhileTheyArrive(t *testing.T) {
	orders, _ := openShop(t, start(t, "", shop).Client())
	var handlers sync.WaitGroup
	var answers transcript
	var unfinished []*io.PipeWriter
	padding := bytes.Repeat([]byte(" "), service.MaxSendBytes)
	for range 70 {
		body, sender := io.Pipe()
		handlers.Go(func() {
			defer body.Close()
			w := httptest.NewRecorder()
			orders.Handler().ServeHTTP(w, httptest.NewRequest("POST", "/", body))
			_, _ = fmt.Fprint(&answers, w.Code, ";")
		})
		if errorOf(sender.Write(padding)) == nil {
			unfinished = append(unfinished, sender)
		}
	}
	for _, sender := range unfinished {
		sender.CloseWithError(io.ErrUnexpectedEOF)
	}
	handlers.Wait()
	wantText(t, &answers, "429;")
	wantText(t, request(orders.Handler(), "POST", "/", "[]"+string(padding[2:])), "200 ")
}

func TestHandlerAnswersRequestsWhoseBodyDoesNotCome(t *testing.T) {
	orders, _ := openShop(t, start(t, "", shop).Client())
	server := httptest.NewUnstartedServer(orders.Handler())
	server.Config.ReadHeaderTimeout, server.Config.ReadTimeout = patience, 50*time.Millisecond
	server.Start()
	defer server.Close()
	for length, want := range map[int]string{9: "408 Request Timeout", service.MaxSendBytes + 1: "413 Request"} {
		conn := must(net.Dial("tcp", server.Listener.Addr().String()))
		must(fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", length))
		wantText(t, string(must(io.ReadAll(conn))), want)
		wantError(t, conn.Close(), nil)
	}
}

func TestHandlerChangesNoText(t *testing.T) {
	orders, spent := openShop(t, start(t, "", shop).Client())
	for id, want := range map[string]string{
		`\ud83d\ude00`: "200 ", `\uD83D\uDE01`: "200 ", `\\ud83d`: "200 ", `\ufffd`: "200 ", `\ud7ff`: "200 ",
		`\ud83d`: "400 ", `\uDE00\uD83D`: "400 ", `\\\ud83d`: "400 ", `\ud83d\\\ude00`: "400 ",
	} {
		wantText(t, request(orders.Handler(), "POST", "/", "\ufeff"+`{"customer":"ann","price":1,"id":"`+id+`"}`), want)
	}
	wantSpent(t, spent, "ann", 5, must(orders.Send(t.Context())))

	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	must(io.Copy(packer, strings.NewReader("[]")))
	wantError(t, packer.Close(), nil)
	r, w := httptest.NewRequest(http.MethodPost, "/", &packed), httptest.NewRecorder()
	r.Header.Set("Content-Encoding", "gzip")
	orders.Handler().ServeHTTP(w, r)
	wantText(t, fmt.Sprint(w.Code, " ", w.Header().Get("Accept-Encoding")), "415 identity")
}
