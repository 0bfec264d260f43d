//! Documents from files and into files, one in each line.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, IsTerminal, Read, Write};
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context;
use bonsaidb_gateway::{Body, LINES, Method, Request};
use clap::{Args, ValueEnum};
use indicatif::{HumanCount, ProgressBar, ProgressStyle};
use tokio::sync::mpsc;

use super::failure::{DAMAGED, Failure, Refused};
use super::target::{Target, get};

/// How many lines are stored in one transaction, unless they are long.
const LINES_AT_ONCE: usize = 1_000;
const BYTES_AT_ONCE: usize = 4 << 20;
/// How many such groups are read ahead.
const AHEAD: usize = 2;
/// How often progress is told where there is no terminal.
const TOLD_EVERY: Duration = Duration::from_secs(10);

/// Adds a document for each line.
#[derive(Args, Clone, Debug)]
pub(super) struct Import {
    /// The collection
    collection: String,
    /// The file; without it, the input has the lines. Each is {"id": 42, "doc": {...}}, as `list` and `export` print, or a document
    file: Option<PathBuf>,
    /// What happens to documents that are there
    #[arg(long, value_enum, default_value_t)]
    existing: Existing,
    /// Begin with this line
    #[arg(long, default_value_t = 1, value_name = "LINE")]
    from_line: usize,
}

#[derive(ValueEnum, Clone, Copy, Debug, Default)]
enum Existing {
    /// The import ends with an error
    #[default]
    Fail,
    /// They stay as they are
    Skip,
    /// They are replaced
    Replace,
}

/// Writes collections to files.
#[derive(Args, Clone, Debug)]
pub(super) struct Export {
    /// The collections, all without. A single one is printed unless there is a folder
    collections: Vec<String>,
    /// The folder, in which each collection gets a file
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
}

/// Lines that are stored together.
struct Group {
    /// The number of the first one.
    first: usize,
    lines: usize,
    text: Vec<u8>,
    /// How many bytes there are up to here.
    end: u64,
}

impl Import {
    pub async fn execute(self, target: &Target, database: &str) -> anyhow::Result<()> {
        let (input, length) = self.open()?;
        let (sender, mut groups) = mpsc::channel(AHEAD);
        let from_line = self.from_line.max(1);
        let reading = thread::spawn(move || read_groups(input, from_line, &sender));
        let existing = match self.existing {
            Existing::Fail => "fail",
            Existing::Skip => "skip",
            Existing::Replace => "replace",
        };
        let request = Request::new(Method::Post, ["db", database, "docs", &self.collection]);
        let request = request.with_query("existing", existing);
        let request = request.with_header("content-type", LINES);
        let mut progress = Progress::new(&self.collection, length);
        let (mut stored, mut skipped) = (0, 0);
        while let Some(group) = groups.recv().await {
            let Group {
                first,
                lines,
                text,
                end,
            } = group;
            let answer = target.ask_json(request.clone().with_body(text)).await;
            let answer = answer.map_err(|error| {
                progress.end();
                at_line(error, first, lines, stored)
            })?;
            stored += answer["stored"].as_u64().unwrap_or_default();
            skipped += answer["skipped"].as_u64().unwrap_or_default();
            progress.tell(stored + skipped, end, first + lines - 1);
        }
        progress.end();
        let read = reading
            .join()
            .map_err(|_| anyhow::anyhow!("the reader has panicked"))?;
        read.with_context(|| format!("{} documents are stored", HumanCount(stored)))?;
        let stored = HumanCount(stored);
        match skipped {
            0 => eprintln!("{stored} documents are stored"),
            _ => eprintln!(
                "{stored} documents are stored, {} were there",
                HumanCount(skipped)
            ),
        }
        Ok(())
    }

    fn open(&self) -> anyhow::Result<(Box<dyn Read + Send>, Option<u64>)> {
        let Some(path) = self.file.as_ref().filter(|path| path.as_os_str() != "-") else {
            return Ok((Box::new(io::stdin()), None));
        };
        let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
        let length = file.metadata().ok().map(|metadata| metadata.len());
        Ok((Box::new(file), length))
    }
}

/// Names the line of the file, and says how to go on.
fn at_line(error: anyhow::Error, first: usize, lines: usize, stored: u64) -> anyhow::Error {
    let stored = HumanCount(stored);
    let next = format!("{stored} documents are stored. Go on with --from-line {first}");
    match error.downcast::<Refused>() {
        Ok(Refused(mut problem)) => {
            let place = match problem.line {
                Some(line) => format!("line {}", first + line - 1),
                None => format!("from line {first} on"),
            };
            problem.detail = format!("{place}: {}\n{next}", problem.detail);
            Refused(problem).into()
        }
        Err(error) => {
            let last = first + lines - 1;
            error.context(format!(
                "{stored} documents are stored, and it is not known whether those of lines {first} to {last} are: look, and go on with \
                 --from-line {first} or {}",
                last + 1
            ))
        }
    }
}

fn read_groups(input: impl Read, from_line: usize, groups: &mpsc::Sender<Group>) -> io::Result<()> {
    let mut input = BufReader::with_capacity(1 << 20, input);
    let (mut number, mut end) = (1, 0);
    let mut skipped = Vec::new();
    while number < from_line {
        skipped.clear();
        let length = input.read_until(b'\n', &mut skipped)?;
        if length == 0 {
            return Ok(());
        }
        end += length as u64;
        number += 1;
    }
    loop {
        let (mut text, mut lines) = (Vec::new(), 0);
        while lines < LINES_AT_ONCE && text.len() < BYTES_AT_ONCE {
            if input.read_until(b'\n', &mut text)? == 0 {
                break;
            }
            lines += 1;
        }
        if lines == 0 {
            return Ok(());
        }
        end += text.len() as u64;
        let group = Group {
            first: number,
            lines,
            text,
            end,
        };
        number += lines;
        if groups.blocking_send(group).is_err() {
            return Ok(()); // It was refused.
        }
    }
}

/// A bar on a terminal, and else a line now and then.
struct Progress {
    bar: Option<ProgressBar>,
    name: String,
    length: Option<u64>,
    begun: Instant,
    told: Instant,
}

impl Progress {
    fn new(name: &str, length: Option<u64>) -> Self {
        let bar = io::stderr().is_terminal().then(|| {
            let bar = length.map_or_else(ProgressBar::new_spinner, ProgressBar::new);
            let template = match length {
                Some(_) => "{prefix}  {bar:14}  {percent:>3} %   {msg}   {eta} left",
                None => "{prefix}  {msg}",
            };
            if let Ok(style) = ProgressStyle::with_template(template) {
                bar.set_style(style.progress_chars("##-"));
            }
            bar.set_prefix(name.to_owned());
            bar
        });
        let now = Instant::now();
        Self {
            bar,
            name: name.to_owned(),
            length,
            begun: now,
            told: now,
        }
    }

    fn tell(&mut self, documents: u64, bytes: u64, line: usize) {
        let seconds = self.begun.elapsed().as_secs_f64().max(0.001);
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_precision_loss,
            clippy::cast_sign_loss
        )]
        let speed = (documents as f64 / seconds) as u64;
        let (documents, speed) = (HumanCount(documents), HumanCount(speed));
        let text = format!("{documents} documents   {speed}/s");
        if let Some(bar) = &self.bar {
            bar.set_message(text);
            bar.set_position(bytes);
        } else if self.told.elapsed() >= TOLD_EVERY {
            self.told = Instant::now();
            let share = self.length.map(|length| 100 * bytes / length.max(1));
            let share = share.map_or_else(String::new, |share| format!("{share} %   "));
            eprintln!("{}  {share}line {line}   {text}", self.name);
        }
    }

    fn end(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

impl Export {
    pub async fn execute(self, target: &Target, database: &str) -> anyhow::Result<()> {
        let collections = match self.collections.as_slice() {
            [] => {
                let description = target.ask_json(get(["db", database])).await?;
                let all = description["collections"].as_array().into_iter().flatten();
                let names = all.filter_map(|one| one["name"].as_str().map(str::to_owned));
                names.collect()
            }
            _ => self.collections,
        };
        let Some(folder) = &self.to else {
            let [only] = collections.as_slice() else {
                let text = "there are several collections: say where their files go by `--to`";
                return Err(Failure::new(2, text).into());
            };
            write(target, database, only, &mut io::stdout()).await?;
            return Ok(());
        };
        fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
        for collection in collections {
            // It has its name when it is whole.
            let path = folder.join(format!("{collection}.jsonl"));
            let part = folder.join(format!("{collection}.jsonl.part"));
            let file = File::create(&part);
            let file = file.with_context(|| format!("cannot write {}", part.display()))?;
            let mut file = BufWriter::new(file);
            let documents = write(target, database, &collection, &mut file).await?;
            file.into_inner()?.sync_all()?;
            fs::rename(&part, &path)?;
            eprintln!("{}  {} documents", path.display(), HumanCount(documents));
        }
        Ok(())
    }
}

/// Writes the documents of a collection as they are at one moment. Returns how many there are.
async fn write(
    target: &Target,
    database: &str,
    collection: &str,
    file: &mut (impl Write + Send),
) -> anyhow::Result<u64> {
    let request = get(["db", database, "docs", collection]).with_header("accept", LINES);
    let Body::Parts(mut parts) = target.ask(request).await?.body else {
        return Ok(0);
    };
    let (mut documents, mut unreadable) = (0, 0);
    while let Some(part) = parts.next().await? {
        for line in part.split(|byte| *byte == b'\n') {
            documents += u64::from(!line.is_empty());
            // Those that can be read have a revision. In texts, quotation marks are escaped.
            let has_revision = str::from_utf8(line).is_ok_and(|line| line.contains(r#","rev":""#));
            unreadable += u64::from(!line.is_empty() && !has_revision);
        }
        if let Err(error) = file.write_all(&part) {
            match error.kind() {
                io::ErrorKind::BrokenPipe => return Ok(documents),
                _ => return Err(error.into()),
            }
        }
    }
    file.flush()?;
    if unreadable > 0 {
        let text = format!(
            "{unreadable} documents of `{collection}` cannot be read, and have the reason in their place: docs/operations/damage.md says what to do"
        );
        return Err(Failure::new(DAMAGED, text).into());
    }
    Ok(documents)
}
