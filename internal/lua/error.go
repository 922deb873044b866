package lua

import "fmt"

// An Error is a Lua error and its source position.
type Error struct {
	Value  Value  // the raised value, usually a string like "user_script:1: message"
	Source string // name of the script as given to Load, "" if no script was running
	Line   int    // line in Source, or -1 if unknown

	cause error // abort reason (ErrMemory or a SetHook error); if set, pcall cannot catch the error
}

// Error returns the message, or describes the value's type if it is not a string or number.
func (e *Error) Error() string {
	if s, ok := e.Value.ToString(); ok {
		return s
	}
	return fmt.Sprintf("(error object is a %s value)", e.Value.Type())
}

// Unwrap returns the hook error or [ErrMemory] that aborted the script, if any.
func (e *Error) Unwrap() error { return e.cause }

// newError returns an error with value v, positioned at the innermost Lua function.
func (s *State) newError(v Value) *Error {
	e := &Error{Value: v.clean(), Line: -1}
	for i := len(s.thread.frames) - 1; i >= 0; i-- {
		if f := &s.thread.frames[i]; f.fn != nil {
			e.Source, e.Line = f.fn.proto.name, f.line()
			break
		}
	}
	return e
}

// where returns the chunk name and current line at a call stack level. Level 1 is the innermost frame.
func (s *State) where(level int) (source string, line int) {
	frames := s.thread.frames
	for i := len(frames) - 1; i >= 0; i-- {
		f := &frames[i]
		if level--; level == 0 {
			if f.fn == nil {
				return "", -1
			}
			return f.fn.proto.name, f.line()
		}
		if level -= f.tailCalls; level <= 0 {
			return "", -1 // this frame was replaced by a tail call
		}
	}
	return "", -1
}

// position returns the error message prefix for a stack level, such as "user_script:1: ", or "" if
// unknown.
func (s *State) position(level int) string {
	source, line := s.where(level)
	if line < 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", shortName(source), line)
}

func (s *State) errorAt(level int, format string, args ...any) *Error {
	return s.newError(s.Text(s.position(level) + fmt.Sprintf(format, args...)))
}

// runError returns a runtime error positioned at the current instruction.
func (s *State) runError(format string, args ...any) *Error {
	return s.errorAt(1, format, args...)
}

// abortError returns an error that scripts cannot catch. Its message is not charged against the memory
// limit, which may be the cause.
func (s *State) abortError(cause error) *Error {
	e := s.newError(String(s.position(1) + cause.Error()))
	e.cause = cause
	return e
}

// typeError returns the error for applying action to v, the nth operand of f's current instruction. f
// is nil if v comes from Go code.
func (s *State) typeError(f *frame, nth int, v Value, action string) *Error {
	if f != nil {
		if kind, name := f.operand(nth); kind != "" {
			return s.runError("attempt to %s %s '%s' (a %s value)", action, kind, name, v.Type())
		}
	}
	return s.runError("attempt to %s a %s value", action, v.Type())
}

// operand returns the kind and source name of the nth operand of f's current instruction.
func (f *frame) operand(nth int) (kind, name string) {
	at := f.index()
	for _, o := range f.fn.proto.operands {
		if int(o.at) == at && int(o.nth) == nth {
			return o.kind, o.name
		}
	}
	return "", ""
}

// argError is like luaL_argerror. It takes the Go function's name from the call site.
func (s *State) argError(i int, message string) *Error {
	kind, name := "", ""
	if frames := s.thread.frames; len(frames) > 0 && frames[len(frames)-1].fn != nil {
		kind, name = frames[len(frames)-1].operand(0)
	}
	if kind == "method" {
		if i--; i == 0 {
			return s.errorAt(1, "calling '%s' on bad self (%s)", name, message)
		}
	}
	if kind == "" {
		name = "?"
	}
	return s.errorAt(1, "bad argument #%d to '%s' (%s)", i, name, message)
}
