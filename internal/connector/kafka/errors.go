package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/internal/sys/retry"
)

// ErrDataLoss is wrapped by the errors that report lost records: offsets that retention has deleted, and transactions
// that the broker has aborted although a checkpoint covers them.
var ErrDataLoss = errors.New("data loss")

var (
	errNoTopic    = errors.New("does not exist: create it or correct its name")
	errUnanswered = errors.New("the response lacks the partition")
)

const (
	// requestTimeout bounds the client's own retries of one request.
	requestTimeout = 5 * time.Second
	// patience is how long a step is retried before it fails the attempt.
	patience = 30 * time.Second
	// firstContact is the patience with brokers that have never answered, whose address may be wrong.
	firstContact = 10 * time.Second
	// loginPatience is that with a broker which throttles logins. The smallest ones take four in a second.
	loginPatience = time.Minute
	// topicDelay is how long a missing topic is awaited, unless the controller says that it exists.
	topicDelay = 3 * time.Second
	// warnAfterFailures requests in a row for a partition take longer than a leader election does.
	warnAfterFailures = 15
)

func backoff(tries int) time.Duration { return retry.Delay(20*time.Millisecond, time.Second, tries) }

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// isThrottledLogin tells whether Amazon MSK has too many logins at once. It sends the code of a wrong password.
func isThrottledLogin(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) && strings.Contains(err.Error(), "Too many connects")
}

// pauseAfter spreads throttled logins over the next seconds, because all subtasks log in at once.
func pauseAfter(err error, tries int) time.Duration {
	if isThrottledLogin(err) {
		return time.Second + rand.N(time.Second<<min(tries, 2))
	}
	return backoff(tries)
}

func isAuthentication(err error) bool {
	return !isThrottledLogin(err) &&
		isAny(err, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState)
}

func isDenied(err error) bool {
	return isAny(err, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed)
}

func isMisconfigured(err error) bool {
	return isAuthentication(err) || isDenied(err) || errors.Is(err, errNoTopic) || stream.IsRefused(err) ||
		errors.As(err, new(*tls.CertificateVerificationError))
}

// isTransient tells whether waiting may cure an error. Network errors count, whatever their kind.
func isTransient(err error) bool {
	if e, ok := errors.AsType[*kerr.Error](err); ok {
		return e.Retriable || errors.Is(e, kerr.ConcurrentTransactions) || isThrottledLogin(err)
	}
	return !isMisconfigured(err) && !stream.IsPermanent(err)
}

// passing makes a broker's error transient, unless it is about a login or a permission.
func passing(err error) error {
	if err == nil || isMisconfigured(err) || isTransient(err) && !errors.Is(err, kerr.CorruptMessage) {
		return err
	}
	return errors.New(err.Error())
}

// readError returns the error for a code in the answer to a read. A broker whose remote storage is busy says no more
// than UNKNOWN_SERVER_ERROR, which also stands for the codes that this client does not know.
func readError(code int16) error {
	err := kerr.ErrorForCode(code)
	if errors.Is(err, kerr.UnknownServerError) {
		return passing(err)
	}
	return err
}

// isUnsupported tells whether a broker lacks a request. franz-go exports no errors for that.
func isUnsupported(err error) bool {
	return strings.Contains(err.Error(), "broker is too old") || strings.Contains(err.Error(), "request key is unknown")
}

// isTooLarge tells whether franz-go has refused to read a response for its size.
func isTooLarge(err error) bool {
	return err != nil && strings.Contains(err.Error(), "exceeds BrokerMaxReadBytes")
}

// mayHaveMoved tells whether a request could succeed at another leader or coordinator.
func mayHaveMoved(err error) bool {
	return isTransient(err) && !isUnsupported(err) && !errors.Is(err, kgo.ErrClientClosed)
}

// repeatBriefly calls step for up to requestTimeout while its error is one that passes.
func repeatBriefly(ctx context.Context, passes func(error) bool, step func() error) error {
	for start, tries := time.Now(), 0; ; tries++ {
		err := step()
		if err == nil || !passes(err) || time.Since(start) > requestTimeout ||
			retry.Sleep(ctx, pauseAfter(err, tries)) != nil {
			return err
		}
	}
}

// refusal makes a wrong configuration fail a new job at once. A job with a checkpoint restarts instead, because its
// surroundings have changed and may be repaired.
func refusal(err error) error {
	if isMisconfigured(err) {
		return stream.Refused(err)
	}
	return err
}

// persist calls step until it succeeds, fails for good, or patience runs out.
func persist(ctx context.Context, step func(context.Context) error) error {
	return persistFor(ctx, patience, step)
}

func persistFor(ctx context.Context, patience time.Duration, step func(context.Context) error) error {
	start := time.Now()
	for tries := 0; ; tries++ {
		err := step(ctx)
		limit := patience
		if errors.Is(err, errNoTopic) {
			limit = topicDelay
		} else if isThrottledLogin(err) {
			limit = max(limit, loginPatience)
		} else if err == nil || !isTransient(err) {
			return err
		}
		if time.Since(start) > limit {
			return err
		}
		if err := retry.Sleep(ctx, pauseAfter(err, tries)); err != nil {
			return err
		}
	}
}
