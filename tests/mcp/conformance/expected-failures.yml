# Scenarios of the MCP conformance suite that Manes does not pass, with the reasons.

client:
  # `client.py` runs without a person, so its section does not let the server ask.
  - elicitation-sep1034-client-defaults

  # A server gets the credential that the manifest names. Manes does not log in with OAuth.
  - auth/metadata-default
  - auth/metadata-var1
  - auth/metadata-var2
  - auth/metadata-var3
  - auth/basic-cimd
  - auth/scope-from-www-authenticate
  - auth/scope-from-scopes-supported
  - auth/scope-omitted-when-undefined
  - auth/scope-step-up
  - auth/scope-retry-limit
  - auth/token-endpoint-auth-basic
  - auth/token-endpoint-auth-post
  - auth/token-endpoint-auth-none
  - auth/pre-registration
  - auth/2025-03-26-oauth-metadata-backcompat
  - auth/2025-03-26-oauth-endpoint-fallback
  - auth/offline-access-scope
  - auth/offline-access-not-supported
  - auth/client-credentials-jwt
  - auth/client-credentials-basic
  - auth/cross-app-access-complete-flow

server:
  # `manes mcp` offers tools only. These scenarios need prompts, resources, completion or a log, which the server
  # does not announce.
  - logging-set-level
  - completion-complete
  - resources-list
  - resources-read-text
  - resources-read-binary
  - resources-templates-read
  - resources-subscribe
  - resources-unsubscribe
  - prompts-list
  - prompts-get-simple
  - prompts-get-with-args
  - prompts-get-embedded-resource
  - prompts-get-with-image
  - tools-call-with-logging

  # The results of a flow are text.
  - tools-call-image
  - tools-call-audio
  - tools-call-embedded-resource
  - tools-call-mixed-content

  # A flow does not use the model or the user of the client.
  - tools-call-sampling
  - tools-call-elicitation
  - elicitation-sep1034-defaults
  - elicitation-sep1330-enums

  # `manes mcp` has no HTTP server. This scenario tests the one in `bridge.py`.
  - dns-rebinding-protection
