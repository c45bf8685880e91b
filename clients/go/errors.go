package waxwing

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"waxwing.invalid/waxwing/internal/pb"
)

// Error is a failure with a stable code. errors.Is compares only the codes.
type Error struct {
	Code    string // such as "forbidden" or "topic_too_long"
	Message string
	Hint    string // what to do, if it is known
	cause   error
}

// Targets for errors.Is. If a context has ended a call, the error also matches the context's error.
var (
	ErrClosed         = &Error{Code: "closed", Message: "the client or subscription is closed"}
	ErrInvalid        = &Error{Code: "invalid", Message: "an argument is invalid"}
	ErrForbidden      = &Error{Code: "forbidden", Message: "the key lacks a right"}
	ErrNoNode         = &Error{Code: "no_node", Message: "no node has answered"}
	ErrOutcomeUnknown = &Error{Code: "outcome_unknown", Message: "the message may have arrived"}
	ErrNoResponders   = &Error{Code: "no_responders", Message: "no group has the topic"}
	ErrRequestFailed  = &Error{Code: "request_failed", Message: "the handler has failed"}
	ErrBadSignature   = &Error{Code: "bad_signature", Message: "the signature is wrong"}
)

// errUnsent means that no node has acted on a request, so the caller can repeat it.
var errUnsent = &Error{Code: ErrNoNode.Code, Message: "the connection has ended"}

func (e *Error) Error() string {
	if e.Hint != "" {
		return fmt.Sprintf("waxwing: %s (%s)", e.Message, e.Hint)
	}
	return "waxwing: " + e.Message
}

func (e *Error) Is(target error) bool {
	other, ok := target.(*Error)
	return ok && other.Code == e.Code
}

func (e *Error) Unwrap() error { return e.cause }

// with returns an error with the same code and another message. The format can have %w.
func (e *Error) with(format string, values ...any) error {
	err := fmt.Errorf(format, values...)
	return &Error{Code: e.Code, Message: err.Error(), cause: errors.Unwrap(err)}
}

func hasCode(err error, codes ...string) bool {
	for _, code := range codes {
		if errors.Is(err, &Error{Code: code}) {
			return true
		}
	}
	return false
}

func isTemporary(err error) bool {
	return hasCode(err, "no_node", "outcome_unknown", "unknown", "draining", "not_ready",
		"rules_unknown", "memory_short")
}

func refused(e *pb.Error) error {
	if e == nil {
		return nil
	}
	return &Error{Code: e.Code, Message: e.Message, Hint: e.Hint}
}

// refusedTopic returns the first refusal in the reply to a subscribe.
func refusedTopic(reply *pb.Reply) error {
	for _, result := range reply.Topics {
		if result.Error != nil {
			return refused(result.Error)
		}
	}
	return nil
}

func statusError(err error, trailer metadata.MD) error {
	code := append(trailer.Get("waxwing-code"), ErrNoNode.Code)[0]
	return &Error{Code: code, Message: either(status.Convert(err).Message(), status.Code(err).String())}
}

// denials are the codes if a proxy denies access, also with the HTTP status 403 or 401.
var denials = map[codes.Code]string{
	codes.PermissionDenied: ErrForbidden.Code,
	codes.Unauthenticated:  "unauthenticated",
}

// proxyRefusal returns nil unless a proxy has denied access. The refusal of a node has a code.
func proxyRefusal(address string, err error, trailer metadata.MD) error {
	code := denials[status.Code(err)]
	if code == "" || len(trailer.Get("waxwing-code")) > 0 {
		return nil
	}
	reason := status.Convert(err).Message()
	return &Error{
		Code:    code,
		Message: fmt.Sprintf("a proxy at %s refuses the call: %s", address, reason),
		Hint:    "let the proxy pass all paths that begin with /waxwing.v1.",
	}
}
