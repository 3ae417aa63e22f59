// Package calls has plain bindings of manes:calls: calls that run at the same time. They need the same grants as the
// functions that wait, and have no mocks.
//
//	first, second := calls.StartTool("shop/price", `{"item":1}`), calls.StartTool("shop/price", `{"item":2}`)
//	one, err := calls.FinishTool(first)
//
// After a function Finish… or Cancel, an id is invalid. The errors are those of package manes, such as manes.ErrDenied.
package calls

import (
	"manes/internal/failure"
	"manes/internal/wit/manes/calls/calls"
	"manes/internal/wit/manes/calls/httpcalls"
	"manes/internal/wit/manes/calls/modelcalls"
	"manes/internal/wit/manes/calls/relaycalls"
	"manes/internal/wit/manes/calls/toolcalls"
	"manes/models"
	"manes/tools"
)

type (
	// HTTPRequest is a request.
	HTTPRequest = httpcalls.Request
	// HTTPResponse is the answer of a server.
	HTTPResponse = httpcalls.Response
	// RelayRequest is a request to a model in the format of a provider.
	RelayRequest = relaycalls.Request
	// Format is the format of a RelayRequest and of its answer.
	Format = relaycalls.Format
)

// The formats are OpenAI's Chat Completions and Responses, and Anthropic's Messages.
const (
	FormatChat      = relaycalls.FormatChat
	FormatResponses = relaycalls.FormatResponses
	FormatMessages  = relaycalls.FormatMessages
)

// Next waits until a started call has ended, and returns its id. It returns nil after withinMS milliseconds. Without
// withinMS, it returns nil if no call is left.
func Next(withinMS *uint64) *uint64 { return calls.Next(withinMS) }

// Cancel gives up a call. A call that may change something runs to its end.
func Cancel(id uint64) { calls.Cancel(id) }

// StartTool starts a call of the tool `SERVER/TOOL`, and returns its id. The arguments are the text of a JSON object.
func StartTool(name, arguments string) uint64 { return toolcalls.Start(name, arguments) }

// FinishTool waits for a call of a tool.
func FinishTool(id uint64) (tools.Output, error) {
	output, err := toolcalls.Finish(id)
	return output, failure.Of(err)
}

// StartModel starts a request to a model, and returns its id.
func StartModel(request models.Request) uint64 { return modelcalls.Start(request) }

// FinishModel waits for the answer of a model.
func FinishModel(id uint64) (models.Reply, error) {
	reply, err := modelcalls.Finish(id)
	return reply, failure.Of(err)
}

// StartRelay starts a request to a model in the format of a provider, and returns its id.
func StartRelay(request RelayRequest) uint64 { return relaycalls.Start(request) }

// ReadRelay waits for the next piece of a streamed answer: whole server-sent events. It returns nil if only FinishRelay
// is left. Next returns the id of a streamed call whenever ReadRelay would not wait.
func ReadRelay(id uint64) *string { return relaycalls.Read(id) }

// FinishRelay waits for the body of the answer, without the pieces that ReadRelay has returned.
func FinishRelay(id uint64) (string, error) {
	body, err := relaycalls.Finish(id)
	return body, failure.Of(err)
}

// StartHTTP starts a request, and returns its id.
func StartHTTP(request HTTPRequest) uint64 { return httpcalls.Start(request) }

// FinishHTTP waits for the whole answer to a request.
func FinishHTTP(id uint64) (HTTPResponse, error) {
	response, err := httpcalls.Finish(id)
	return response, failure.Of(err)
}
