//! Finds slips in the names of own tools. A rule with a slip would leave its tool unlimited.

use manes_engine::content::own::{self, BuiltTools};
use manes_manifest::OutsideSection;
use manes_policy::budget::Budget;
use manes_policy::grants::Grants;
use manes_policy::wildcard::matches_text;

pub(crate) fn check(
    built: &BuiltTools,
    grants: &Grants,
    section: &OutsideSection,
) -> Result<(), String> {
    let has_rule = |name: &str| {
        built
            .wanted
            .rules
            .iter()
            .any(|rule| matches_text(rule, name))
    };
    let names = || built.tools.iter().map(|tool| tool.name.as_str());
    let granted =
        own::rules(&grants.tools).map(|(name, rule)| (name, Vec::from_iter(rule.argument_names())));
    let restricted = own::restrictions(&grants.restrict)
        .map(|(name, line)| (name, Vec::from_iter(line.argument_names())));
    for (name, arguments) in granted
        .chain(restricted)
        .filter(|(name, _)| !name.contains('*'))
    {
        let Some(tool) = built.tools.iter().find(|tool| tool.name == name) else {
            // The build has checked the name. A library may create the tool at run time.
            continue;
        };
        if let Some(known) = &tool.parameters
            && let Some(unknown) = arguments
                .into_iter()
                .find(|argument| known.iter().all(|known| known != argument))
        {
            return Err(format!(
                "own/{name} has no argument {unknown}; there are: {}",
                known.join(", ")
            ));
        }
    }
    let mut budgeted = grants
        .budgets
        .own
        .iter()
        .filter_map(Budget::target)
        .filter_map(|target| target.strip_prefix("own/"));
    if let Some(name) = budgeted.find(|name| !name.contains('*') && !has_rule(name)) {
        return Err(format!(
            "the budget of own/{name} would count nothing; add \"own/{name}\" to `tools`"
        ));
    }
    let is_known = |listed: &&String| {
        built.is_outside(listed) || names().any(|name| matches_text(listed, name))
    };
    section
        .reads
        .iter()
        .chain(&section.repeats)
        .find(|listed| !is_known(listed))
        .map_or(Ok(()), |name| {
            Err(format!(
                "{name:?} in `reads` or `repeats` matches no function"
            ))
        })
}
