//! The entry of a component that handles the requests of `wasi:http`.

use super::{contract, tasks};
use crate::content::event::{Draft, Event, Payload, WitFailure};
use crate::content::http::{HANDLER_0_3, INCOMING_HANDLER, RESPONSE, response_topic};
use crate::interface::Interface;
use crate::sandbox::engine::{WasmEngine, wasi3};
use crate::sandbox::exchange::{Exchange, NEEDED, response_interface};
use crate::sandbox::interpose::ResourceTypes;
use crate::sandbox::store_data::StoreData;
use manes_policy::host_package::HostAccess;
use std::collections::BTreeMap;
use std::sync::Arc;
use wasmtime::component::{Component, ComponentExportIndex, Instance, ResourceAny, Val};
use wasmtime::{AsContextMut as _, Result, Store, format_err};

pub(crate) struct Server {
    handle: ComponentExportIndex,
    resources: Arc<ResourceTypes>,
    /// The imports, with the functions that its exchange calls for it.
    pub(super) callable: Arc<BTreeMap<String, Interface>>,
}

impl Server {
    /// `None` if the component is no server.
    pub(super) fn of(
        wasm: &WasmEngine,
        component: &Component,
        [imports, exports]: [&BTreeMap<String, Interface>; 2],
        resources: Arc<ResourceTypes>,
    ) -> Option<Self> {
        let name = match exports.contains_key(HANDLER_0_3) {
            true => wasi3::SERVER,
            false => &exports.get(INCOMING_HANDLER)?.name,
        };
        let interface = component.get_export_index(None, name)?;
        let of_host = [HostAccess::Always, HostAccess::Granted]
            .into_iter()
            .flat_map(|access| contract::interfaces(wasm, access));
        let mut callable = imports.clone();
        callable.extend(of_host.filter(|(id, _)| NEEDED.contains(&id.as_str())));
        callable.insert(RESPONSE.to_owned(), response_interface());
        Some(Self {
            handle: component.get_export_index(Some(&interface), "handle")?,
            resources,
            callable: Arc::new(callable),
        })
    }

    /// Handles the request in an event. It returns what the handler of an agent would.
    pub(crate) async fn handle(
        &self,
        store: &mut Store<StoreData>,
        instance: &Instance,
        event: &Event,
        may_stream: bool,
    ) -> Result<Result<Vec<Draft>, WitFailure>> {
        let path = &store.data().call_path;
        let (exchange, handles) = match Exchange::new(
            event,
            may_stream,
            path.limits().clone(),
            path.section(),
            self.callable.clone(),
        ) {
            Ok(begun) => begun,
            Err(why) => return Ok(Err(WitFailure::Reject(why))),
        };
        store.data_mut().exchange = Some(Box::new(exchange));
        let [request, outparam] =
            handles.map(|handle| self.resources.make(&mut store.as_context_mut(), &handle));
        let idle = store.data().idle.clone();
        if let Some(idle) = &idle {
            let handle = instance.get_func(&mut *store, self.handle);
            let handle = handle.ok_or_else(|| format_err!("the handler is missing"))?;
            let args = [request?, outparam?].map(Val::Resource);
            let driven = Box::pin(idle.drive(store, handle, &args)).await;
            driven.map_err(|error| tasks::explained(error, store))?;
        } else {
            let handle = instance
                .get_typed_func::<(ResourceAny, ResourceAny), ()>(&mut *store, &self.handle)?;
            handle
                .call_async(&mut *store, (request?, outparam?))
                .await?;
        }
        let mut exchange = store
            .data_mut()
            .exchange
            .take()
            .ok_or_else(|| format_err!("the exchange is missing"))?;
        exchange
            .record_rest(&mut store.data_mut().call_path)
            .await?;
        Ok(match exchange.response(idle.is_some()) {
            Ok(response) => Ok(vec![Draft {
                topic: response_topic(&event.topic),
                content_type: "application/json".to_owned(),
                data: Payload::Text(serde_json::to_string(&response)?),
                delay_ms: 0,
                extensions: Vec::new(),
            }]),
            Err(why) => Err(WitFailure::Reject(why)),
        })
    }
}
