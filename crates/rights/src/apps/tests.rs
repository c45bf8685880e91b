use std::sync::Arc;

use serde_json::{Value, json};
use waxwing_base::types::Namespace;

use super::Apps;
use crate::cluster::ClusterQuotas;
use crate::derive::ClusterSecret;
use crate::handler::{Handler, RawHandler};
use crate::{AccessPolicy, Action, AuthError, Grant, JoinRule, Quota, signing};

const FILE: &str = r#"
[[app]]
name = "shop"
namespaces = ["shop", "tenant-*"]
handler = "${SHOP_URL}/waxwing"
origins = ["${SHOP_URL}", "${UNSET:-*.example.org}"]
sessions = 7

[[app.rule]]
pattern = "board:*"
join = "handler"

[[app]]
name = "blog"
namespaces = ["blog-*"]
"#;

fn variable(name: &str) -> Option<String> {
    match name {
        "SHOP_URL" => Some("https://shop.example.com/app/".to_owned()),
        "EMPTY" => Some(String::new()),
        "UNSET" => None,
        _ => Some("canary secret".to_owned()),
    }
}

fn secret(letter: &str) -> ClusterSecret {
    ClusterSecret::new(letter.repeat(32).as_bytes()).unwrap()
}

fn policy(file: &str, letters: &[&str]) -> AccessPolicy {
    let secrets: Vec<_> = letters.iter().copied().map(secret).collect();
    let apps = Apps::parse(file, Some(&variable)).unwrap();
    AccessPolicy::default().with_apps(&apps, &secrets).unwrap()
}

fn namespace(name: &str) -> Namespace {
    Namespace::parse(name).unwrap()
}

fn key(letter: &str, app: &str, number: u64) -> String {
    secret(letter).app_secret(app, number).key(app)
}

/// A token that the app signs, with these changes of its claims.
fn token(letter: &str, app: &str, number: u64, changes: &Value) -> String {
    signing::install();
    let mut claims = json!({ "iss": app, "aud": "waxwing", "iat": 900, "exp": 2_000 });
    claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    let secret = secret(letter).app_secret(app, number).token_secret();
    let key = jsonwebtoken::EncodingKey::from_secret(secret.as_bytes()).unwrap();
    jsonwebtoken::encode(&jsonwebtoken::Header::default(), &claims, &key).unwrap()
}

fn open(policy: &AccessPolicy, key: &str, named: Option<&str>) -> Result<Arc<Grant>, AuthError> {
    policy.authenticate_in(key.as_bytes(), named.map(namespace).as_ref(), 1_000)
}

#[test]
fn key_opens_only_the_namespaces_of_its_app() {
    let policy = policy(FILE, &["a"]);
    let (shop, blog) = (key("a", "shop", 1), key("a", "blog", 1));
    let forged = blog.replace("app-blog", "app-shop");
    for (key, named, expected) in [
        (&shop, None, Ok("shop")),
        (&shop, Some("tenant-7"), Ok("tenant-7")),
        (&shop, Some("blog-1"), Err(AuthError::OtherApp)),
        (&shop, Some("default"), Err(AuthError::OtherApp)),
        (&blog, Some("blog-1"), Ok("blog-1")),
        (&blog, None, Err(AuthError::NoNamespace)),
        (&forged, None, Err(AuthError::Unknown)),
        (&secret("a").admin_key(), Some("blog-1"), Ok("blog-1")),
        (&secret("a").admin_key(), None, Ok("shop")),
        (&secret("b").admin_key(), None, Err(AuthError::Unknown)),
    ] {
        let opened = open(&policy, key, named).map(|grant| grant.namespace.clone());
        assert_eq!(opened, expected.map(namespace), "{named:?}");
    }
    let may = |key: &str, action| open(&policy, key, None).unwrap().rules.allows(action);
    assert!(may(&shop, Action::Serve(b"board:1")));
    assert!(!may(&shop, Action::Observe) && !may(&shop, Action::Admin));
    assert!(may(&secret("a").admin_key(), Action::Observe));
}

#[test]
fn token_needs_own_namespace_and_short_lifetime() {
    let policy = policy(FILE, &["a"]);
    for (app, changes, expected) in [
        ("shop", json!({}), "shop"),
        ("shop", json!({ "namespace": "tenant-7", "exp": 900 + 86_400 }), "tenant-7"),
        ("shop", json!({ "namespace": "blog-1" }), "not among the app's namespaces"),
        ("blog", json!({ "iss": "shop" }), "signature"),
        ("blog", json!({}), "no default namespace"),
        ("shop", json!({ "exp": 901 + 86_400 }), "token_lifetime"),
        ("shop", json!({ "iat": null }), "iat"),
        ("shop", json!({ "iat": 1_900 }), "in the future"),
    ] {
        let found = match open(&policy, &token("a", app, 1, &changes), None) {
            Ok(grant) => grant.namespace.to_string(),
            Err(why) => why.to_string(),
        };
        assert!(found.contains(expected), "{changes}: {found}");
    }
}

#[test]
fn grants_last_while_secret_and_namespace_do() {
    let numbered = |numbers: &str| FILE.replace("sessions = 7", &format!("secrets = {numbers}"));
    let both = policy(&numbered("[1, 2]"), &["a", "b"]);
    let only_new = policy(&numbered("[2]").replace("tenant-*", "tenant-7*"), &["b"]);
    let handler = both.quotas().of(&namespace("shop")).unwrap().rules.clone().unwrap();
    let signatures = handler.handler(b"board:1").unwrap().sign("id", 1, b"body");
    assert_eq!(signatures.split(' ').count(), 4);
    for (letter, number) in [("a", 1), ("a", 2), ("b", 1), ("b", 2)] {
        for tenant in ["tenant-7", "tenant-8"] {
            let token = token(letter, "shop", number, &json!({ "namespace": tenant }));
            for credential in [key(letter, "shop", number), token] {
                let grant = open(&both, &credential, Some(tenant)).unwrap();
                let stays = (letter, number, tenant) == ("b", 2, "tenant-7");
                assert_eq!(only_new.still_grants(&grant), stays, "{letter} {number} {tenant}");
                assert_eq!(open(&only_new, &credential, Some(tenant)).is_ok(), stays);
            }
        }
        let secret = Some(secret(letter).app_secret("shop", number).handler_secret());
        let raw = RawHandler { url: Some("http://a/".to_owned()), secret, ..RawHandler::default() };
        assert!(signatures.contains(&Handler::new(&raw).unwrap().sign("id", 1, b"body")));
    }
}

#[test]
fn tenant_with_own_quota_keeps_the_rules() {
    let policy = policy(FILE, &["a"]);
    let larger = Arc::new(Quota { sessions: Some(70), ..Quota::DEFAULT });
    let (file, cluster) = (policy.quotas(), ClusterQuotas::from_iter([("tenant-7", larger)]));
    let quotas = file.with_cluster(file, &ClusterQuotas::default(), &cluster);
    for (name, sessions) in [("tenant-7", 70), ("tenant-8", 7)] {
        let quota = quotas.of(&namespace(name)).unwrap();
        let rules = quota.rules.as_ref().unwrap();
        assert_eq!((quota.sessions, rules.join(b"board:1")), (Some(sessions), JoinRule::Handler));
        assert_eq!(
            rules.handler(b"board:1").unwrap().url(),
            "https://shop.example.com/app/waxwing"
        );
    }
    let origins: Vec<_> = policy.origins().iter().map(ToString::to_string).collect();
    assert_eq!(origins, ["https://shop.example.com", "*.example.org"]);
}

#[test]
fn mistake_is_refused_with_its_line() {
    for (good, bad, line, expected) in [
        (FILE, "# nothing", 0, "has no [[app]]"),
        ("[[app.rule]]", "[app.rule]", 9, "double brackets"),
        ("\"shop\"\n", "\"My Shop\"\n", 3, "small letters"),
        ("\"shop\"\n", "“shop”\n", 3, ""),
        ("\"blog\"", "\"shop\"", 14, "listed twice"),
        ("\"blog-*\"", "\"*-7\"", 15, "overlaps with tenant-*"),
        ("[\"blog-*\"]", "[]", 15, "1 to 100"),
        ("${SHOP_URL}/", "${UNSET}/", 5, "UNSET is not set"),
        ("${SHOP_URL}/", "${EMPTY}/", 5, "EMPTY is not set"),
        ("${SHOP_URL}/", "${OTHER}/", 5, "check the value"),
        ("${SHOP_URL}/", "$SHOP_URL/", 5, "as ${NAME}"),
        ("${SHOP_URL}/", "http://a/${WAXWING_CLUSTER_SECRET}/", 5, "without WAXWING_"),
        ("${UNSET:-*.example.org}", "${OTHER}", 6, "an origin must"),
        ("sessions = 7", "session = 7", 7, "unknown field `session`"),
        ("sessions = 7", "publish_rate = 0", 7, "greater than 0"),
        ("sessions = 7", "secrets = [1, 2, 3]", 7, "two during a replacement"),
        ("sessions = 7", "token_lifetime = \"soon\"", 7, "must be a time"),
        ("handler = \"${SHOP_URL}/waxwing\"", "", 9, "has no handler"),
        ("join = \"handler\"", "join = \"canary\"", 11, "join must be one of \"token\", "),
        ("board:*", "board:* ", 9, "delete the space"),
        ("join = \"handler\"", "client_events = ['chat, wave']", 9, "not a list"),
        ("join = \"handler\"", "history_events = [' chat']", 9, "delete the space"),
        ("join = \"handler\"", "handler = { events = ['a, b'] }", 9, "not a list"),
        (
            "sessions = 7",
            "cron = [{ name = 'n', pattern = '@daily', queue = 'q', kind = 'k ' }]",
            7,
            "delete the space",
        ),
        ("join = \"handler\"", "history = \"much\"", 9, "rule \"board:*\""),
        ("join = \"handler\"", "handler = { secret_file = \"s\" }", 9, "delete secret_file"),
        ("join = \"handler\"", "handler = { url = \"http://localhost/\" }", 9, "delete url"),
        ("sessions = 7", "pushed_jobs = 0", 7, "from 1 to 1024"),
    ] {
        let errors = Apps::parse(&FILE.replace(good, bad), Some(&variable)).unwrap_err();
        let [(found, what)] = &errors[..] else { panic!("{bad}: {errors:?}") };
        assert!(*found == line && what.contains(expected), "{bad}: {errors:?}");
        assert!(!what.contains("canary"), "{what}");
    }
}

#[test]
fn access_file_may_not_reuse_names_of_apps() {
    let hash = crate::key::KeyHash::of(b"");
    let issuer =
        "algorithm = \"HS256\"\nsecret_file = \"s\"\naudience = \"a\"\nnamespaces = [\"*\"]";
    let apps = Apps::parse(FILE, Some(&variable)).unwrap();
    for (file, expected) in [
        ("[[namespace]]\nname = \"tenant-7\"".to_owned(), "belongs to the app shop"),
        (format!("[[key]]\nid = \"app-shop\"\nhash = \"{hash}\""), "id app-shop"),
        (format!("[[issuer]]\nname = \"shop\"\n{issuer}"), "name of the app shop"),
    ] {
        let access = AccessPolicy::parse(&file, &|_, _| Ok("s".repeat(32))).unwrap();
        let error = access.with_apps(&apps, &[secret("a")]).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn rule_with_state_uses_the_handler_of_its_app() {
    let rule = "[[app.rule]]\npattern = \"game:*\"\nstate = true\n";
    let parse = |text: String| Apps::parse(&text, Some(&variable));
    let apps = parse(format!("[[app]]\nname = \"a\"\nhandler = \"${{SHOP_URL}}\"\n{rule}"));
    let rules = apps.unwrap().iter().next().unwrap().quota.rules.clone().unwrap();
    assert!(rules.has_state(b"game:1") && rules.handler(b"game:1").is_some());
    assert_eq!(rules.join(b"game:1"), JoinRule::Token);
    let errors = parse(format!("[[app]]\nname = \"a\"\n{rule}")).unwrap_err();
    assert!(errors[0].1.contains("the app has no handler"), "{errors:?}");
}

#[test]
fn digest_follows_values_and_ignores_layout() {
    let digest = |text: &str| policy(text, &["a"]).apps_digest();
    let reordered =
        FILE.replace("sessions = 7", "").replace("handler =", "sessions=7 # few\r\nhandler =");
    assert_eq!(digest(&reordered), digest(FILE));
    for line in ["secrets = [1, 2]", "sessions = 1", "own_origins = []"] {
        assert_ne!(digest(&format!("{FILE}{line}")), digest(FILE), "{line}");
    }
    let moved = Apps::parse(FILE, Some(&|_: &str| Some("https://new.example.com".to_owned())));
    assert_ne!(Some(moved.unwrap().digest), digest(FILE));
}

#[test]
fn mistakes_in_own_origins_name_their_line() {
    for (lines, expected) in [
        ("own_origins = [\"a.example\"]\norigins = [\"b.example\"]", "keep one of the two"),
        ("own_origins = [\"a b\"]", "an origin must look like"),
        ("own_origins = [\"${UNSET}\"]", "UNSET is not set"),
    ] {
        let text = format!("[[app]]\nname = \"a\"\n{lines}");
        let errors = Apps::parse(&text, Some(&variable)).unwrap_err();
        assert!(matches!(&errors[..], [(3, what)] if what.contains(expected)), "{errors:?}");
    }
}

#[test]
fn tenant_has_own_limits_and_app_rules() {
    let with = |tenant: &str| FILE.replace("[[app.rule]]", &format!("{tenant}\n[[app.rule]]"));
    let tenant = "[[app.tenant]]\nname = \"tenant-7\"\ntopics = 3";
    let policy = policy(&with(tenant), &["a"]);
    let quota = |name| policy.quotas().of(&namespace(name)).unwrap();
    let (own, other) = (quota("tenant-7"), quota("tenant-8"));
    assert_eq!((own.topics, own.sessions, other.topics), (Some(3), Some(7), None));
    assert!(Arc::ptr_eq(own.rules.as_ref().unwrap(), other.rules.as_ref().unwrap()));
    for (text, line, expected) in [
        (tenant.replace("tenant-7", "blog-7"), 10, "no namespace of the app"),
        (tenant.replace("tenant-7", "tenant-*"), 10, "without *"),
        (tenant.replace("topics", "publish_burst"), 10, "a burst needs a rate"),
        (format!("{tenant}\n{tenant}"), 13, "listed twice"),
    ] {
        let errors = Apps::parse(&with(&text), Some(&variable)).unwrap_err();
        assert!(
            matches!(&errors[..], [(at, what)] if *at == line && what.contains(expected)),
            "{errors:?}"
        );
    }
}
