//! Changes of what namespaces store besides their quota: topic rules.

use std::sync::Arc;
use std::time::Duration;

use tonic::{Code, Request, Response, Status};
use waxwing_control::model::bounds::NOTE_LEN_MAX;
use waxwing_control::model::topic_rules::TOPIC_RULES;
use waxwing_control::model::{Answer, Change, ControlState, Refusal};
use waxwing_control::service::FormatError;
use waxwing_grpc::{GrpcDeps, convert::status};
use waxwing_proto::v1::{SetTopicRuleRequest, SetTopicRuleResponse};
use waxwing_rights::{JoinRule, TopicRules};

use super::access::{ONLY_IN_FILE, info_of, other_answer, unknown_namespace};
use super::convert::requested_rule;
use super::{ControlService, author, proposal_error, refused, require_admin};

/// How often a change is repeated because the field has changed meanwhile.
const TRIES_MAX: usize = 20;
const TRY_INTERVAL: Duration = Duration::from_millis(50);

pub(super) async fn set_topic_rule(
    ControlService { deps, .. }: &ControlService,
    request: Request<SetTopicRuleRequest>,
) -> Result<Response<SetTopicRuleResponse>, Status> {
    require_admin(deps, &request)?.check_namespace(&request.get_ref().namespace)?;
    let by = author(&request);
    let SetTopicRuleRequest { namespace, rule, remove } = request.into_inner();
    let rule = requested_rule(rule)?;
    if !remove && deps.broker.authenticator().is_of_app(&namespace) {
        let what = "the rules of this namespace are in the application's file; add [[app.rule]] to waxwing.app.toml";
        return Err(status(Code::FailedPrecondition, "rules_of_app", what));
    }
    let protects = rule.handler.is_some() || rule.join.is_some_and(|it| it != JoinRule::Token);
    if protects
        && !remove
        && deps.broker.authenticator().requires_auth()
        && !deps.control.is_durable()
    {
        let what = "a restart of the nodes would lose this rule, and open its topics; start the nodes with --data-dir DIR, or put the rule into the access file";
        return Err(status(Code::FailedPrecondition, "no_data_dir", what));
    }
    let is_overridden = deps.broker.authenticator().overrides_namespace(&namespace);
    let revision = change_field(deps, &by, |state| {
        if state.namespace(&namespace).is_none() {
            let missing = format!(
                "there is no such namespace; create it first: waxwing namespace create {namespace}"
            );
            let missing = if is_overridden { ONLY_IN_FILE.to_owned() } else { missing };
            return Err(status(Code::NotFound, "no_namespace", missing));
        }
        let mut rules = state.stored_rules(&namespace).map_err(Status::internal)?;
        if !remove {
            rules.set(&rule).map_err(|why| status(Code::InvalidArgument, "bad_rule", why))?;
        } else if !rules.remove(&rule.pattern) {
            let missing = "the namespace has no rule for this pattern";
            return Err(status(Code::NotFound, "no_rule", missing));
        }
        TopicRules::new(rules.rules())
            .map_err(|why| status(Code::InvalidArgument, "bad_rule", why))?;
        let done = if remove { "removed" } else { "set" };
        let what = format!("{done} the rule for {} in {namespace}", rule.pattern);
        set_field(state, &namespace, TOPIC_RULES, rules.to_field(), &what)
    })
    .await?;
    let not_applied = deps.broker.rules_applied(&namespace, revision).await;
    Ok(Response::new(SetTopicRuleResponse {
        namespace: Some(info_of(deps, &namespace)?.into_inner()),
        not_applied: not_applied.iter().map(ToString::to_string).collect(),
    }))
}

fn set_field(
    state: &ControlState,
    namespace: &str,
    field: u16,
    value: Option<Box<[u8]>>,
    what: &str,
) -> Result<Change, Status> {
    let is_shown = |c: &char| !c.is_control();
    let what: Box<str> = what.chars().filter(is_shown).take(NOTE_LEN_MAX).collect();
    state.check_field(namespace, value.as_deref(), &what).map_err(|why| match why {
        Refusal::NoNamespace => unknown_namespace(namespace),
        why => refused(&why),
    })?;
    let expected = Some(state.field_revision(namespace, field));
    Ok(Change::SetNamespaceField { name: namespace.into(), field, value, expected, what })
}

/// Makes a change that depends on the present value of a field, and returns its revision.
async fn change_field(
    deps: &Arc<GrpcDeps>,
    by: &str,
    change: impl Fn(&ControlState) -> Result<Change, Status>,
) -> Result<u64, Status> {
    // An invalid change must not change the format of the state.
    deps.control.read(&change)?;
    deps.control.use_fields().await.map_err(|why| format_error(&why))?;
    for _ in 0..TRIES_MAX {
        let next = deps.control.read(&change)?;
        match deps.control.change(by, next).await.map_err(|why| proposal_error(&why))? {
            Answer::Done { revision } => return Ok(revision),
            // Another client has changed the field, or this node has an older state.
            Answer::Refused(Refusal::OtherRevision { .. }) => {
                tokio::time::sleep(TRY_INTERVAL).await;
            }
            answer => return Err(other_answer(answer)),
        }
    }
    let busy = "other clients change this namespace at the same time; try again";
    Err(status(Code::Aborted, "other_revision", busy))
}

fn format_error(why: &FormatError) -> Status {
    match why {
        FormatError::OldMembers(_) => {
            status(Code::FailedPrecondition, "old_members", why.to_string())
        }
        FormatError::Proposal(why) => proposal_error(why),
        FormatError::Refused(why) => refused(why),
    }
}
