//! The types of the host's HTTP API: requests, replies, errors and views.
//!
//! The OpenAPI file and the reference in `docs` are generated from these types and their comments. The views are also the stable JSON output of commands with
//! `--json`, which `docs/json.md` describes.
//!
//! Architecture invariant: this crate has types only. It does no I/O, so that every client can use
//! it.

#![deny(missing_docs)]

mod comparisons;
mod deployments;
mod error;
mod events;
mod flows;
mod host;
mod ledger;
mod letters;
mod memory;
mod outcome;
mod quality;
mod records;
mod replay;
mod runs;
mod tokens;
mod transcripts;
mod usage;
mod users;
mod versions;
mod workspaces;

pub use comparisons::{
    ActionChange, ComparedAction, ComparedTurn, ComparisonSummary, ComparisonView, TurnOutcome,
    TurnVerdict,
};
pub use deployments::{
    AgentView, AgentWithComponent, ApplyReply, BudgetView, CapabilityView, CapabilityWithComponent,
    DeploymentsView, DriftReply, LoadReply, LoadRequest, UnloadQuery, UnloadReply, WaitReason,
    WaitView,
};
pub use error::{ApiError, ErrorCode, error_text};
pub use events::{FlowOutcome, SubmitReply, SubmitRequest};
pub use flows::{
    ActivationView, ApprovalView, CallView, CancelQuery, EventView, FlowQuery, FlowStreamQuery,
    FlowSummary, FlowView, FlowsQuery, ForkView, SaidView, StepView, TextChunk,
};
pub use host::{DashboardLink, HostView, ManifestView, SectionView};
pub use ledger::{
    CheckpointReply, CompactRequest, CompactionPosition, CompactionStep, KeyReply, KeySignature,
    KeyView, KeysView, RotateRequest, VerifyRequest,
};
pub use letters::{
    AnswerView, DeadLetter, Decision, DecisionRequest, ForkRequest, InputView, MessageView,
    PersonSignature, QuestionView, RequeueRequest, RetryRequest, WriteView,
};
pub use memory::{ChangeMemoryRequest, MemoryEntryView, MemoryQuery};
pub use quality::{BehaviorView, CaseFile, ScoreRequest, ScoreView, TraitView};
pub use records::{RecordPage, RecordView, RecordsQuery};
pub use replay::{
    FuelComparison, NativeReplay, PolicyDifference, PolicyReply, PolicyRequest, ReplayReply,
    ReplayReport, ReplayRequest, SkippedAttempt, SuggestedGrants,
};
pub use runs::{ModelList, ModelView, RunEnd, RunEvent, RunRequest, RunResult};
pub use tokens::{ClientView, Scopes, TokenReply, TokenRequest, TokenView};
pub use transcripts::{FlowWait, TranscriptQuery, TranscriptView, TurnView};
pub use usage::{ThreadView, ThreadsQuery, Usage, UsageQuery, UsageSeries, UsageView};
pub use users::{ForgetReply, ForgetRequest};
pub use versions::{DeployRequest, RollbackRequest, UploadReply, UploadRequest, VersionReply};
pub use workspaces::{ChangedFile, PatchQuery, PatchView};
