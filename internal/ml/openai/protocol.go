package openai

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/flink-go/flink-go/internal/sql/vector"
	"github.com/flink-go/flink-go/internal/sys/clip"
)

type embedding struct {
	model     string
	dimension int
	single    bool // the elements are FLOAT
}

func (e embedding) request(texts []string, _ bool) any {
	return struct {
		Model      string   `json:"model"`
		Input      []string `json:"input"`
		Format     string   `json:"encoding_format"`
		Dimensions int      `json:"dimensions,omitempty"`
	}{e.model, texts, "float", e.dimension}
}

func (e embedding) parse(body []byte, n int) ([]result, error) {
	var reply struct {
		Model string
		Data  []struct {
			Index     int
			Embedding []*float64 // a server writes null for NaN
		}
	}
	if err := json.Unmarshal(body, &reply); err != nil {
		wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
		if ok && strings.Contains(wrong.Field, ".embedding") {
			return nil, errors.New("an embedding is no list of numbers: if there is one for each token, turn on pooling")
		}
		return nil, err
	}
	if len(reply.Data) != n {
		return nil, fmt.Errorf("it has %d embeddings for %d texts", len(reply.Data), n)
	}
	results, seen := make([]result, n), make([]bool, n)
	for _, d := range reply.Data { // in any order
		switch size := len(d.Embedding); {
		case d.Index < 0 || d.Index >= n || seen[d.Index]:
			return nil, fmt.Errorf("its indexes do not number the %d texts; if the server has none, use batches of 1", n)
		case e.dimension > 0 && size != e.dimension:
			return nil, fmt.Errorf("an embedding has %d elements, but the dimension is set to %d", size, e.dimension)
		case size == 0 || size != len(reply.Data[0].Embedding):
			return nil, errors.New("its embeddings are empty or differ in length")
		}
		value, err := e.pack(d.Embedding)
		results[d.Index], seen[d.Index] = result{value, reply.Model, err}, true
	}
	return results, nil
}

func (e embedding) pack(elements []*float64) (string, error) {
	const packedFloatSize = 9
	packed := make([]byte, 0, packedFloatSize*len(elements))
	for _, element := range elements {
		if element == nil || math.Abs(*element) > math.MaxFloat32 {
			return "", errors.New("the embedding has an element that is no finite number")
		}
		x := *element
		if e.single {
			x = float64(float32(x))
		}
		packed = vector.Pack(packed, vector.Floats, vector.Value{Float: x})
	}
	return string(packed), nil
}

type completion struct {
	model string
	Chat
}

func (c completion) request(texts []string, renamed bool) any {
	type message struct {
		Role    string `json:"role"`
		Content string `json:"content"`
	}
	messages := []message{{"system", c.SystemPrompt}, {"user", texts[0]}}
	if c.SystemPrompt == "" {
		messages = messages[1:]
	}
	body := struct {
		Model    string    `json:"model"`
		Messages []message `json:"messages"`
		Chat
		Limit int64 `json:"max_completion_tokens,omitempty"`
	}{Model: c.model, Messages: messages, Chat: c.Chat}
	if renamed {
		body.Limit, body.MaxTokens = c.MaxTokens, 0
	}
	return body
}

// content is the text of an answer, which a server sends as a string or as a list of parts.
type content struct {
	text  string
	found bool
	other string // the type of a part that is neither text nor reasoning
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *content) UnmarshalJSON(data []byte) error {
	if c.found = data[0] == '"'; c.found {
		return json.Unmarshal(data, &c.text)
	}
	var parts []struct{ Type, Text string }
	if json.Unmarshal(data, &parts) != nil {
		return errors.New("its content is neither a text nor a list of parts")
	}
	for _, part := range parts {
		switch part.Type {
		case "text":
			c.text, c.found = c.text+part.Text, true
		case "thinking", "reasoning":
		default:
			c.other = cmp.Or(part.Type, "?")
		}
	}
	return nil
}

var errGeneration = errors.New("the server has failed while it wrote the answer")

func (c completion) parse(body []byte, _ int) ([]result, error) {
	var reply struct {
		Model   string
		Choices []struct {
			Reason  string `json:"finish_reason"`
			Message struct {
				Content content
				Refusal string
			}
		}
	}
	if err := json.Unmarshal(body, &reply); err != nil {
		return nil, err
	}
	if len(reply.Choices) != 1 {
		return nil, fmt.Errorf("it has %d choices instead of one", len(reply.Choices))
	}
	r, message, reason := result{model: reply.Model}, reply.Choices[0].Message, reply.Choices[0].Reason
	switch {
	case reason == "error":
		return nil, errGeneration
	case message.Content.other != "":
		r.err = fmt.Errorf("the answer is not only text: it has a part of type %q", clip.Name(message.Content.other))
	case message.Refusal != "":
		r.err = fmt.Errorf("the model refused: %s", clip.Text(message.Refusal, maxDetail))
	case !completeReasons[reason] && (reason != "length" || c.MaxTokens == 0): // whoever sets a limit expects a cut
		r.err = fmt.Errorf("the answer is incomplete: its finish_reason is %q", clip.Name(reason))
	case !message.Content.found || message.Content.text == "" && reason == "length":
		r.err = fmt.Errorf("the answer has no text: its finish_reason is %q", reason)
	case c.ResponseFormat != nil && c.ResponseFormat.Type == JSONObject && !json.Valid([]byte(message.Content.text)):
		r.err = fmt.Errorf("the answer is no JSON: its finish_reason is %q", reason)
	default:
		r.value = message.Content.text
	}
	return []result{r}, nil
}

// completeReasons are the ways in which servers say that a model has ended its answer.
var completeReasons = map[string]bool{
	"": true, "stop": true, "eos": true, "eos_token": true, "stop_sequence": true, "end_turn": true,
}
