//! The capability: one function that returns its text in capital letters.

use anyhow::Result;
use manes_engine::interface::{Interface, parse_wit};
use manes_engine::provider::{
    BoxFuture, GuestContext, Provider, ProviderAnswer, ProviderCall, ProviderFactory,
    ProviderFailure, ProviderIdentity,
};
use manes_format::value::Value;
use manes_policy::classifier::Effect;
use manes_policy::grants::EffectClaims;
use std::collections::BTreeMap;
use std::future::ready;

const NAME: &str = "shout";
const WIT: &str = "
    package fixture:echo@0.1.0;
    interface relay { relay: func(text: string) -> string; }
";

#[derive(Debug)]
pub struct Shout {
    interfaces: BTreeMap<String, Interface>,
    effects: EffectClaims,
}

impl Shout {
    pub fn new() -> Result<Self> {
        Self::with_wit(WIT)
    }

    pub fn with_wit(text: &str) -> Result<Self> {
        Ok(Self {
            interfaces: parse_wit(text)?,
            effects: EffectClaims::new([("relay.relay", Effect::Read)]),
        })
    }
}

impl ProviderFactory for Shout {
    fn name(&self) -> &str {
        NAME
    }

    fn interfaces(&self) -> &BTreeMap<String, Interface> {
        &self.interfaces
    }

    fn effects(&self) -> &EffectClaims {
        &self.effects
    }

    fn identity(&self) -> ProviderIdentity {
        ProviderIdentity::builtin(NAME, "1")
    }

    fn instantiate<'a>(
        &'a self,
        _guest: &'a GuestContext,
        _agent_call: u64,
    ) -> BoxFuture<'a, Result<Box<dyn Provider>, ProviderFailure>> {
        let instance: Box<dyn Provider> = Box::new(ShoutInstance);
        Box::pin(ready(Ok(instance)))
    }
}

#[derive(Debug)]
struct ShoutInstance;

impl Provider for ShoutInstance {
    fn call<'a>(&'a mut self, call: ProviderCall<'a>) -> BoxFuture<'a, ProviderAnswer> {
        let answer = match call.args.as_slice() {
            [Value::String(text)] => Ok(Some(Value::String(text.to_uppercase()))),
            _ => Err(ProviderFailure::Trap("one text is expected".to_owned())),
        };
        ProviderAnswer::free(ready(answer))
    }
}
