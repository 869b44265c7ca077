//! How a job gets its credentials: from secrets, by OIDC, and for private charts.

use countersign_commands::targets::scoped_variables;
use countersign_project::config::{Job, PipelineSettings};

use super::Forge;
use super::needs::{KUBECONFIG, Needs};
use super::template::{Values, template};

const MASKING: &str = "COUNTERSIGN_MASKING_KEY";
const AWS_AUDIENCE: &str = "sts.amazonaws.com";
const AZURE_AUDIENCE: &str = "api://AzureADTokenExchange";
/// Azure's provider exchanges the token itself, so a request's code gets to see it. With another
/// audience, that token cannot stand for the job that applies.
const AZURE_READ_AUDIENCE: &str = "api://countersign-read";
/// On GitLab all jobs of a branch have one subject, so only the audience tells AWS and Google Cloud
/// that a job does not apply.
pub(crate) const GITLAB_READ_AUDIENCE: &str = "countersign-read";

/// What one kind of job does before it runs Countersign.
pub(super) struct SignIn {
    /// The `env` of a step of Actions.
    pub(super) variables: String,
    pub(super) commands: String,
    /// The key of the job that makes the forge issue OIDC tokens; empty if it needs none.
    pub(super) tokens: String,
}

/// One use of a function of `sign-in.sh`.
struct Role {
    cloud: &'static str,
    audience: String,
    /// What the variables that it sets begin with.
    prefix: String,
    arguments: String,
}

/// The secret with `USER:PASSWORD` for a host of charts. Every job builds, so they share it.
pub(crate) fn chart_secret(host: &str) -> String {
    format!("COUNTERSIGN_CHARTS_{}", host.to_uppercase().replace(['.', '-', ':'], "_"))
}

/// Whether any job signs in by OIDC.
pub(crate) fn has_roles(settings: &PipelineSettings) -> bool {
    !roles(settings, Job::Apply).is_empty()
}

/// What the jobs contain if they were written with these settings.
pub(crate) fn words_of_settings(settings: &PipelineSettings) -> Vec<String> {
    let roles = [Job::Request, Job::Apply].into_iter().flat_map(|job| roles(settings, job));
    let mut words: Vec<String> = roles.map(|role| role.arguments).collect();
    words.extend(settings.chart_logins.iter().map(|host| chart_secret(host)));
    words.extend(settings.runs_on.iter().chain(&settings.image).cloned());
    words
}

fn roles(settings: &PipelineSettings, job: Job) -> Vec<Role> {
    let mut found = Vec::new();
    let mut add = |cloud, audience: &str, prefix: &str, arguments: String| {
        found.push(Role { cloud, audience: audience.into(), prefix: prefix.into(), arguments });
    };
    if let Some(aws) = &settings.ledger_aws
        && let Some(role) = aws.of(job)
    {
        add("aws", AWS_AUDIENCE, "", format!("{role} {}", aws.region));
    }
    for (environment, own) in &settings.environments {
        let prefix = scoped_variables::prefix(environment);
        if let Some(aws) = &own.aws
            && let Some(role) = aws.of(job)
        {
            add("aws", AWS_AUDIENCE, &prefix, format!("{role} {}", aws.region));
        }
        if let Some(google) = &own.google
            && let Some(account) = google.of(job)
        {
            let audience = format!("https://iam.googleapis.com/{}", google.provider);
            add("google", &audience, &prefix, format!("{account} {}", google.provider));
        }
        if let Some(azure) = &own.azure
            && let Some(client) = azure.of(job)
        {
            let audience = if job == Job::Apply { AZURE_AUDIENCE } else { AZURE_READ_AUDIENCE };
            add(
                "azure",
                audience,
                &prefix,
                format!("{client} {} {}", azure.tenant, azure.subscription),
            );
        }
    }
    found
}

impl SignIn {
    pub(super) fn of(forge: Forge, needs: &Needs, job: Job) -> Self {
        let mut sign_in =
            Self { variables: String::new(), commands: String::new(), tokens: String::new() };
        // GitLab passes its variables by itself.
        if forge != Forge::Gitlab {
            sign_in.add_secrets(needs, job);
        }
        sign_in.add_chart_logins(&needs.settings.chart_logins);
        let mut roles = roles(&needs.settings, job);
        if forge == Forge::Gitlab && job != Job::Apply {
            for role in roles.iter_mut().filter(|role| role.audience != AZURE_READ_AUDIENCE) {
                role.audience = GITLAB_READ_AUDIENCE.to_owned();
            }
        }
        sign_in.add_roles(forge, &roles);
        sign_in
    }

    /// Sets a variable to the first of these secrets that exists.
    fn set_variable(&mut self, variable: &str, secrets: &[String]) {
        let secrets = secrets.join(" || secrets.");
        self.variables.push_str(&format!("{variable}: ${{{{ secrets.{secrets} }}}}\n"));
    }

    fn add_secrets(&mut self, needs: &Needs, job: Job) {
        self.commands.push_str("export PATH=\"$RUNNER_TEMP/bin:$PATH\"\n");
        if needs.credentials_of(job).all(|credential| credential.name != MASKING) {
            self.set_variable(MASKING, &[MASKING.to_owned()]);
        }
        for credential in needs.credentials_of(job) {
            let mut secrets = vec![credential.secret(), credential.shared_secret()];
            secrets.dedup();
            let variable = credential.variable();
            if credential.name != KUBECONFIG {
                self.set_variable(&variable, &secrets);
                continue;
            }
            self.set_variable(&format!("{variable}_TEXT"), &secrets);
            let file = variable.to_lowercase();
            self.commands.push_str(&format!(
                "export {variable}=\"$RUNNER_TEMP/{file}\"\n\
                 (umask 077 && printf %s \"${variable}_TEXT\" >\"${variable}\")\n"
            ));
        }
    }

    fn add_chart_logins(&mut self, hosts: &[String]) {
        if hosts.is_empty() {
            return;
        }
        let mut calls = String::new();
        for host in hosts {
            let secret = chart_secret(host);
            calls.push_str(&format!("chart_login {host} \"${{{secret}:-}}\"\n"));
            self.set_variable(&secret, std::slice::from_ref(&secret));
        }
        let mut values = Values::default();
        values.set("CALLS", calls);
        self.commands.push_str(&values.render(template!("chart-logins.sh")));
    }

    fn add_roles(&mut self, forge: Forge, roles: &[Role]) {
        if roles.is_empty() {
            return;
        }
        let mut values = Values::default();
        values.flags.insert(forge.name());
        values.flags.extend(roles.iter().map(|role| role.cloud));
        let mut audiences: Vec<&str> = roles.iter().map(|role| role.audience.as_str()).collect();
        audiences.sort_unstable();
        audiences.dedup();
        let (mut cases, mut declarations) = (String::new(), "id_tokens:\n".to_owned());
        for (index, audience) in audiences.iter().enumerate() {
            let variable = format!("COUNTERSIGN_ID_TOKEN_{}", index + 1);
            cases.push_str(&format!("{audience}) printf %s \"${variable}\" ;;\n"));
            declarations.push_str(&format!("  {variable}: {{aud: \"{audience}\"}}\n"));
        }
        self.tokens = match forge {
            Forge::Gitlab => declarations,
            Forge::Github | Forge::Gitea => "id-token: write # signs in to clouds".to_owned(),
        };
        let call = |role: &Role| {
            let Role { cloud, audience, prefix, arguments } = role;
            format!("sign_in_{cloud} '{prefix}' {audience} {arguments}\n")
        };
        values.set("TOKEN_CASES", cases);
        values.set("CALLS", roles.iter().map(call).collect::<String>());
        self.commands.push_str(&values.render(template!("sign-in.sh")));
    }
}
