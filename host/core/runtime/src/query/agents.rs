//! Agents and capabilities with their load.

use crate::manifest::text;
use crate::router::RouterSnapshot;
use manes_api::{
    AgentView, AgentWithComponent, BudgetView, CapabilityWithComponent, DeploymentsView,
};
use manes_engine::content::shares::Undivided;
use manes_engine::deploy::{self, ACTIVE, DeploymentBody, REMOVED};
use manes_engine::interface::Interface;
use manes_engine::shared::spending::SharedSpending;
use manes_format::ids::Digest;
use manes_format::record::RecordKind;
use manes_ledger::records::Records;
use manes_ledger::{LedgerError, RecordQuery};
use manes_policy::budget::BudgetUse;
use manes_policy::grants::Edition;
use manes_policy::host_package::HostPackage;
use std::collections::{BTreeMap, HashMap};

/// Lists the deployed agents and capabilities, and the load of each agent, from the ledger alone. The budgets are those at the time
/// `now_ns`.
///
/// # Errors
/// The ledger is damaged, or the disk cannot be read.
pub fn deployed(records: &impl Records, now_ns: u64) -> Result<DeploymentsView, LedgerError> {
    let state = RouterSnapshot::read(records)?.into_state();
    deployed_with(records, state.view(), &state.spending, now_ns)
}

/// Like [`deployed`], with the agents and the spending of a running host. This spares reading the latest records.
///
/// # Errors
/// The ledger is damaged, or the disk cannot be read.
pub fn deployed_with(
    records: &impl Records,
    agents: Vec<AgentView>,
    spending: &SharedSpending,
    now_ns: u64,
) -> Result<DeploymentsView, LedgerError> {
    let mut last: BTreeMap<String, (u64, Digest, DeploymentBody)> = BTreeMap::new();
    let mut names: BTreeMap<Digest, String> = BTreeMap::new();
    records.each_at(&records.positions(&RecordQuery::Deployments)?, |entry| {
        if let (RecordKind::Deployment, Some(body)) =
            (entry.envelope.kind(), DeploymentBody::of(&entry))
        {
            names.insert(entry.leaf, body.name.clone());
            last.insert(
                body.name.clone(),
                (entry.envelope.status.unwrap_or(ACTIVE), entry.leaf, body),
            );
        }
    })?;
    last.retain(|_, (status, ..)| *status != REMOVED);
    let agent = |mut agent: AgentView| {
        let body = last.get(&agent.name).map(|(_, _, body)| body);
        if body.is_none() && agent.state == "waiting" {
            agent.state = "unloaded".into();
        }
        let provider =
            |(id, leaf): (&String, &Digest)| Some((id.clone(), names.get(leaf)?.clone()));
        let uses = body
            .into_iter()
            .flat_map(|body| body.providers.iter())
            .filter_map(provider)
            .collect();
        let whole = body.and_then(|body| Undivided::in_settings(&body.config));
        let budgets = body.map(|body| &body.grants.budgets);
        let budgets = budgets.into_iter().flat_map(|budgets| {
            spending.with(|spending| {
                let of_periods = spending.of_periods(budgets, &agent.name, now_ns);
                of_periods
                    .map(|budget| budget_view(budget, whole.as_ref()))
                    .collect::<Vec<_>>()
            })
        });
        AgentWithComponent {
            component: body.map(|body| body.component),
            grants: body.map(grants).unwrap_or_default(),
            budgets: budgets.collect(),
            uses,
            waits_for: body.map(waits_for).unwrap_or_default(),
            agent,
        }
    };
    let capability = |(status, _, body): &(u64, Digest, DeploymentBody)| CapabilityWithComponent {
        name: body.name.clone(),
        state: if *status == ACTIVE {
            "ready".into()
        } else {
            "waiting".into()
        },
        component: body.component,
        exports: body
            .exports
            .keys()
            .filter(|id| deploy::is_offered(id))
            .cloned()
            .collect(),
        waits_for: waits_for(body),
        grants: grants(body),
    };
    Ok(DeploymentsView {
        rule_problems: Vec::new(),
        agents: agents.into_iter().map(agent).collect(),
        capabilities: last
            .values()
            .filter(|(_, _, body)| body.role == "capability")
            .map(capability)
            .collect(),
    })
}

/// The granted imports without a provider.
fn waits_for(body: &DeploymentBody) -> Vec<String> {
    let is_missing = |(id, digest): &(&String, &Digest)| {
        let without_functions = Interface {
            name: (*id).clone(),
            ..Interface::default()
        };
        HostPackage::of(id).is_none()
            && body.grants.grants_interface(id)
            && !body.providers.contains_key(*id)
            && deploy::waits_for(&body.config, id)
            && **digest != without_functions.digest()
    };
    let missing = body.imports.iter().filter(is_missing);
    missing.map(|(id, _)| id.clone()).collect()
}

/// The lines of the manifest that grant something.
fn grants(body: &DeploymentBody) -> Vec<String> {
    let lines = text::lines(&body.clone().undivided().grants);
    lines.lines().map(str::to_owned).collect()
}

fn budget_view(budget: BudgetUse<'_>, whole: Option<&Undivided>) -> BudgetView {
    let share =
        whole.map(|whole| format!(" (the share of one of {} partitions)", whole.partitions));
    BudgetView {
        budget: format!("{}{}", budget.budget, share.unwrap_or_default()),
        shared: budget.is_shared,
        used: budget.budget.amount_text(budget.used),
        percent: budget.budget.percent(budget.used),
    }
}

/// The edition of the rules in the last deployment of an agent, if there is one.
///
/// # Errors
/// The ledger is damaged, or the disk cannot be read.
pub fn edition(records: &impl Records) -> Result<Option<Edition>, LedgerError> {
    for position in records
        .positions(&RecordQuery::Deployments)?
        .into_iter()
        .rev()
    {
        let mut found = None;
        records.each_at(&[position], |entry| {
            let is_deployment = entry.envelope.kind() == RecordKind::Deployment;
            let is_deployed = is_deployment && entry.envelope.status != Some(REMOVED);
            found =
                DeploymentBody::of(&entry).filter(|body| is_deployed && body.role == deploy::AGENT);
        })?;
        if let Some(body) = found {
            return Ok(Some(body.grants.edition));
        }
    }
    Ok(None)
}

/// Lists all deployments of the ledger, with the position of their records, by leaf hash. Other
/// records refer to a deployment by this hash. Records with a missing body are left out.
///
/// # Errors
/// The ledger is damaged, or the disk cannot be read.
pub fn deployments(
    records: &impl Records,
) -> Result<HashMap<Digest, (u64, DeploymentBody)>, LedgerError> {
    let mut all = HashMap::new();
    records.each_at(&records.positions(&RecordQuery::Deployments)?, |entry| {
        if entry.envelope.kind() == RecordKind::Deployment {
            all.extend(DeploymentBody::of(&entry).map(|body| (entry.leaf, (entry.index, body))));
        }
    })?;
    Ok(all)
}
