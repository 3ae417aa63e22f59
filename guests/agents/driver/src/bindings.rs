//! The driver's world. Its types also read and write the JSON of the process.

#![allow(missing_docs, unreachable_pub, clippy::all, reason = "generated code")]

wit_bindgen::generate!({
    path: [
        "../../../wit/agent.wit",
        "../../../wit/llm",
        "../../../wit/tools",
        "../../../wit/calls",
        "../../../wit/flow",
        "../../../wit/memory",
        "../../../wit/schedule",
        "../../../wit/program",
        "../../../host/core/engine/process.wit",
    ],
    inline: "
        package manes:driver;

        world driver {
            include manes:agent/agent@0.1.0;
            include manes:calls/calls-user@0.1.0;
            include manes:flow/task-user@0.1.0;
            include manes:memory/memory-user@0.1.0;
            include manes:program/interpreter@0.1.0;
            include manes:schedule/schedule-user@0.1.0;
            import manes:native/process@0.1.0;
        }",
    world: "manes:driver/driver",
    additional_derives: [serde::Serialize, serde::Deserialize],
    generate_all,
});
