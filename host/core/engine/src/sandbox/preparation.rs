//! Runs the top level of a program once for many events.
//!
//! The top level often takes longer than the event. So it runs in a [`sealed`] instance that sees only the deployment and the
//! variables, and the resulting memory becomes the image of all attempts. An attempt reads the variables by an ordinary recorded call.
//! So its records determine the image, and every host and every replay can make the same one.

mod sealed;

use crate::call_path::CallPath;
use crate::sandbox::component::CompiledComponent;
use crate::sandbox::memory::{Lanes, exhausted};
use crate::sandbox::start::{Inputs, Start};
use manes_format::value::Value;
use manes_system::Clock;

/// Reads the variables in the name of the guest, as its first call.
pub(crate) async fn variables(
    component: &CompiledComponent,
    call_path: &mut CallPath,
) -> wasmtime::Result<Vec<(String, String)>> {
    let interface = component.imports.get("wasi:cli/environment@0.2");
    let Some(function) = interface.and_then(|interface| interface.functions.get("get-environment"))
    else {
        return Ok(Vec::new());
    };
    let pair = |pair: Value| match pair {
        Value::Tuple(pair) => Some((
            pair.first()?.as_str()?.to_owned(),
            pair.get(1)?.as_str()?.to_owned(),
        )),
        _ => None,
    };
    Ok(match call_path.call_ahead(function).await? {
        Some(Value::List(pairs)) => pairs.into_iter().filter_map(pair).collect(),
        _ => Vec::new(),
    })
}

/// The start of an attempt, which is prepared if there are `inputs` and the program allows it. `None` if the instance comes from the pool.
pub(crate) async fn start(
    component: &CompiledComponent,
    agent: &str,
    inputs: Option<&Inputs>,
    clock: &dyn Clock,
) -> wasmtime::Result<Option<Start>> {
    let Some((program, main)) = component.split_program() else {
        return Ok(None);
    };
    let make = || async {
        if let Some(inputs) = inputs {
            match Box::pin(sealed::run(program, main, agent, inputs, clock, false)).await? {
                Ok(memory) => {
                    let folder = main.folder.clone();
                    let write = move || memory.with(|memory| memory.to_image(folder.as_deref()));
                    let image = tokio::task::spawn_blocking(write)
                        .await?
                        .map_err(exhausted)?;
                    return Ok(Start {
                        lanes: Lanes::new(image.into()),
                        is_prepared: true,
                    });
                }
                Err(obstacle) if let Some(text) = obstacle.text() => {
                    tracing::info!(%agent, "{text}")
                }
                Err(_) => {}
            }
        }
        wasmtime::Result::<_>::Ok(Start {
            lanes: Lanes::new(main.image.clone()),
            is_prepared: false,
        })
    };
    Ok(Some(
        program
            .starts
            .of(agent, component.digest, inputs)
            .get_or_try_init(make)
            .await?
            .clone(),
    ))
}

/// Says why the top level of a program has to run for each event, if it has to.
///
/// # Errors
/// The machine has no room for an instance.
pub async fn obstacle(
    component: &CompiledComponent,
    agent: &str,
    inputs: &Inputs,
    clock: &dyn Clock,
) -> wasmtime::Result<Option<String>> {
    let Some((program, main)) = component.split_program() else {
        return Ok(None);
    };
    let Err(mut obstacle) = sealed::run(program, main, agent, inputs, clock, false).await? else {
        return Ok(None);
    };
    if let sealed::Obstacle::Call { .. } = obstacle
        && let Err(traced @ sealed::Obstacle::Call { .. }) =
            sealed::run(program, main, agent, inputs, clock, true).await?
    {
        obstacle = traced;
    }
    Ok(obstacle.text())
}
