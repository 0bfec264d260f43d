//! AWS credentials and settings from environment variables and the files of `aws configure`.

use std::collections::HashMap;
use std::env;
use std::fs;
use std::path::PathBuf;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key};

/// The sources of settings.
#[derive(Default)]
pub(crate) struct Environment {
    variables: HashMap<String, String>,
    home: Option<PathBuf>,
}

impl Environment {
    pub fn of_process() -> Self {
        let variables = env::vars_os().filter_map(|(name, _)| {
            // The lookup ignores case where the system does, as Windows does.
            let name = name.to_str()?.to_ascii_uppercase();
            env::var(&name).ok().map(|value| (name, value))
        });
        Self {
            variables: variables.collect(),
            home: env::home_dir(),
        }
    }

    /// Returns a configured client builder. Variables override files. Without credentials, it uses the instance
    /// metadata service.
    pub fn client(&self) -> AmazonS3Builder {
        let mut client = AmazonS3Builder::new();
        for (name, value) in &self.variables {
            if name.starts_with("AWS_")
                && let Ok(key) = name.to_ascii_lowercase().parse()
            {
                client = client.with_config(key, value);
            }
        }
        let name = self.variables.get("AWS_PROFILE");
        let name = name.map_or("default", String::as_str);
        let settings = Section {
            text: self.read("AWS_CONFIG_FILE", "config"),
            heading: match name {
                "default" => name.to_owned(),
                _ => format!("profile {name}"),
            },
        };
        if let Some(region) = settings.value("region") {
            client = client.with_config(Key::DefaultRegion, region);
        }
        if client.get_config_value(&Key::AccessKeyId).is_some() {
            return client;
        }
        let credentials = Section {
            text: self.read("AWS_SHARED_CREDENTIALS_FILE", "credentials"),
            heading: name.to_owned(),
        };
        // Never mix credentials from both files.
        let has_some = credentials.value(Key::AccessKeyId.as_ref()).is_some();
        let section = if has_some { credentials } else { settings };
        for key in [Key::AccessKeyId, Key::SecretAccessKey, Key::Token] {
            if let Some(value) = section.value(key.as_ref()) {
                client = client.with_config(key, value);
            }
        }
        client
    }

    /// Returns the text of a configuration file, or an empty string if it is missing. A variable may override its path.
    fn read(&self, variable: &str, name: &str) -> String {
        let given = self.variables.get(variable).map(PathBuf::from);
        let path = given.or_else(|| Some(self.home.as_ref()?.join(".aws").join(name)));
        let text = path.and_then(|path| fs::read_to_string(path).ok());
        text.unwrap_or_default()
    }
}

/// One `[section]` of an INI file.
struct Section {
    text: String,
    heading: String,
}

impl Section {
    fn value(&self, name: &str) -> Option<&str> {
        // Editors on Windows may write a byte order mark.
        let lines = self.text.trim_start_matches('\u{feff}').lines();
        let mut lines = lines
            .skip_while(|line| heading(line) != Some(&self.heading))
            .skip(1)
            .take_while(|line| heading(line).is_none());
        lines.find_map(|line| {
            // Indented lines belong to a nested setting.
            let (found, value) = line.split_once('=')?;
            (found.trim_end() == name).then(|| value.trim())
        })
    }
}

fn heading(line: &str) -> Option<&str> {
    let (heading, _) = line.trim().strip_prefix('[')?.split_once(']')?;
    Some(heading.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn environment(home: &tempfile::TempDir, variables: &[(&str, &str)]) -> Environment {
        let variables = variables.iter();
        Environment {
            variables: variables
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            home: Some(home.path().to_owned()),
        }
    }

    /// Key, secret, token and region.
    fn found(environment: &Environment) -> [Option<String>; 4] {
        let client = environment.client();
        [
            Key::AccessKeyId,
            Key::SecretAccessKey,
            Key::Token,
            Key::Region,
        ]
        .map(|key| client.get_config_value(&key))
    }

    #[track_caller]
    fn finds(environment: &Environment, expected: [&str; 4]) {
        let expected = expected.map(|text| (!text.is_empty()).then(|| text.to_owned()));
        assert_eq!(found(environment), expected);
    }

    #[test]
    fn variables_override_files_and_profiles_are_separate() {
        let home = tempfile::tempdir().unwrap();
        finds(&environment(&home, &[]), ["", "", "", ""]);

        fs::create_dir(home.path().join(".aws")).unwrap();
        let credentials = "# ours\n[default]\naws_access_key_id = one\naws_secret_access_key=1==\n\
            \n[ other ]\naws_access_key_id=two\naws_secret_access_key=2\naws_session_token=t\n";
        let settings = "[profile other]\nservices = x\n  region = nested\nregion = \
                        eu-west-1\n[profile \
                        inline]\naws_access_key_id=three\naws_secret_access_key=3\n";
        fs::write(home.path().join(".aws/credentials"), credentials).unwrap();
        fs::write(home.path().join(".aws/config"), settings).unwrap();
        finds(&environment(&home, &[]), ["one", "1==", "", ""]);
        let profile = ("AWS_PROFILE", "other");
        finds(
            &environment(&home, &[profile]),
            ["two", "2", "t", "eu-west-1"],
        );
        let inline = ("AWS_PROFILE", "inline");
        finds(&environment(&home, &[inline]), ["three", "3", "", ""]);
        let missing = ("AWS_PROFILE", "missing");
        finds(&environment(&home, &[missing]), ["", "", "", ""]);

        let variables = [
            profile,
            ("AWS_ACCESS_KEY_ID", "four"),
            ("AWS_SECRET_ACCESS_KEY", "4"),
            ("AWS_REGION", "us-west-2"),
            ("REGION", "none of ours"),
        ];
        finds(
            &environment(&home, &variables),
            ["four", "4", "", "us-west-2"],
        );
    }

    #[test]
    fn files_may_be_elsewhere_and_in_the_text_format_of_windows() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("secrets");
        fs::write(
            &path,
            "\u{feff}[default]\r\naws_access_key_id=a\r\naws_secret_access_key=b",
        )
        .unwrap();
        let variable = ("AWS_SHARED_CREDENTIALS_FILE", path.to_str().unwrap());
        finds(&environment(&home, &[variable]), ["a", "b", "", ""]);
    }
}
