//! A collection with each kind of index, its random documents, and a query for each way to read it.

use bonsaidb_core::document::CollectionDocument;
use bonsaidb_core::find::Find;
use bonsaidb_testkit::disk::Random;

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Collection)]
#[collection(name = "parts")]
#[index(shelf, desc(stock))]
#[index(code, unique)]
#[index(weight, where = |p| p.is_sold.eq(false))]
#[index(each(tags))]
#[index(lower(name), eager)]
pub struct Part {
    /// It differs in each generated part, so no write restores earlier contents.
    pub serial: u64,
    pub code: u64,
    pub shelf: u64,
    pub stock: u64,
    pub weight: u64,
    pub is_sold: bool,
    pub name: String,
    pub tags: Vec<u64>,
    #[references(unchecked)]
    pub spare: Option<Ref<Part>>,
}

/// A seeded source of parts with distinct codes, and of numbers.
pub struct Generator {
    random: Random,
    pub serial: u64,
}

impl Generator {
    pub fn new(seed: u64, serial: u64) -> Self {
        let random = Random::new(seed);
        Self { random, serial }
    }

    pub fn below(&mut self, end: u64) -> u64 {
        self.random.number() % end
    }

    pub fn part(&mut self) -> Part {
        self.serial += 1;
        let letter = if self.below(2) == 0 { 'n' } else { 'N' };
        Part {
            serial: self.serial,
            code: self.serial,
            shelf: self.below(5),
            stock: 1 + self.below(20),
            weight: self.below(10),
            is_sold: self.below(3) == 0,
            name: format!("{letter}{}", self.below(8)),
            tags: (0..self.below(3)).map(|_| self.below(6)).collect(),
            spare: Some(Ref::new(self.below(50))),
        }
    }
}

/// Returns a database whose parts have the ids and codes from 1 to `count`. They are the same in each call.
pub fn stocked(count: u64) -> Result<Database> {
    let db = Database::open::<Part>(StorageConfiguration::default().memory_only())?;
    let mut generator = Generator::new(0, 0);
    Part::push_all((0..count).map(|_| generator.part()), &db)?;
    Ok(db)
}

/// The number of kinds of [`query`].
pub const QUERY_KINDS: u64 = 10;

/// Returns a query whose constants depend on `number`.
pub fn query<Cn: Connection>(db: &Cn, kind: u64, number: u64) -> Find<'_, Cn, Part> {
    let (all, shelf, tag) = (Part::find(db), number % 5, number % 6);
    match kind {
        0 => all
            .filter(|p| p.shelf.eq(shelf))
            .order_by(|p| p.stock.desc()),
        1 => all
            .filter(|p| p.shelf.eq(shelf))
            .order_by(|p| p.stock.asc()),
        2 => all.filter(|p| p.code.ge(number)).order_by(|p| p.code.asc()),
        3 => all.order_by(|p| p.code.desc()),
        4 => all
            .filter(|p| p.is_sold.eq(false) & p.weight.le(number % 10))
            .order_by(|p| p.weight.asc()),
        5 => all.filter(|p| p.tags.contains(tag)),
        6 => all.filter(|p| p.name.lower().eq(format!("n{}", number % 8))),
        7 => all
            .filter(|p| p.id().ge(number))
            .order_by(|p| p.id().desc()),
        8 => all.filter(|p| p.shelf.eq(shelf) | p.tags.contains(tag)),
        _ => all
            .filter(|p| p.serial.gt(number))
            .order_by(|p| p.stock.asc()),
    }
}

/// Returns ids and contents. The number of a revision counts commits, so it is left out.
pub fn rows(documents: impl IntoIterator<Item = CollectionDocument<Part>>) -> Vec<(u64, Part)> {
    documents
        .into_iter()
        .map(|one| (one.header.id, one.contents))
        .collect()
}
