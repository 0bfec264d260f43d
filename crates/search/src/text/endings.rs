//! The endings whose accents a stemmer needs.
//!
//! Words are folded before they are stemmed, but Snowball's French stemmer removes "ée" and not "ee". So a folded word gets
//! the accents of its ending back. The lists hold the endings that corrected the most stems in real vocabularies.

use std::borrow::Cow;
use std::cmp::Reverse;

use frostem::Algorithm;

use super::fold::fold;

/// The folded and the accented spelling of each ending, longest first.
#[derive(Debug)]
pub(super) struct Endings(Vec<(String, &'static str)>);

impl Endings {
    pub(super) fn new(algorithm: Algorithm) -> Self {
        let mut endings: Vec<_> = accented(algorithm)
            .split_whitespace()
            .map(|ending| (fold(ending), ending))
            .collect();
        endings.sort_by_key(|(folded, _)| Reverse(folded.len()));
        Self(endings)
    }

    pub(super) fn restore<'a>(&self, form: &'a str) -> Cow<'a, str> {
        self.0
            .iter()
            .find_map(|(folded, accented)| Some([form.strip_suffix(folded)?, accented].concat()))
            .map_or(Cow::Borrowed(form), Cow::Owned)
    }
}

pub(super) fn accented(algorithm: Algorithm) -> &'static str {
    match algorithm {
        Algorithm::Catalan => "ió iós ància àncies ístic òria òries ança ícies",
        Algorithm::Czech => "ých ého ému ým ými ím ími ímu ích ího ám ách ův kům lům cům",
        Algorithm::French => "ée ées èrent ité ités ière ières ièrement âmes âtes",
        Algorithm::Hungarian => {
            "ő ől nál nél ják ként ját jét ján ért óval őnek ónak óan óban óhoz óba"
        }
        Algorithm::Irish => "í íocht íochta eáil",
        Algorithm::Italian => "erà erò irà irò vità",
        Algorithm::Lithuanian => {
            "čių čia čiai čiais čias čio čios čius žiu žio žiai ėję ėjo ėją ėmis ėse ėti ųjų šką \
             škai škas šku ško škos"
        }
        Algorithm::Polish => {
            "ów ście śmy ąc ąca ące ący ącym ącymi ących ącej ącemu ącego ł ła ło ły łam łem łaś \
             łeś łyśmy łyście łby łbym łbyś łaby łabym łabyś łoby łyby łybyśmy łybyście ać ić"
        }
        Algorithm::Portuguese => "ão ção ções ência ências ância ável áveis ível íamos ávamos",
        Algorithm::Romanian => "ză ște ști ând ându că ți ție ția țiune țiunea țiuni",
        Algorithm::Spanish => {
            "ían íamos ábamos áis éis ería erías iría irías irá irán logía logías tió eció ndió"
        }
        Algorithm::Turkish => {
            "ş ği ğini ğinin ğim ğine ğinde ğu ğa ğe ğımız ğına ğında ığın üğünü ağı arı arın \
             arının aşı anın ıyla sına asını asının ayı ında adır"
        }
        _ => "",
    }
}
