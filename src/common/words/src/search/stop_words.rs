//! The words that are too common to be searched: articles, pronouns, prepositions, conjunctions and auxiliary verbs.

use std::collections::HashSet;
use std::sync::LazyLock;

use crate::language::Language;

const LISTS: [(&str, &str); 14] = [
    (
        "danish",
        "ad af alle alt anden at blev blive bliver da de dem den denne der deres det dette dig din disse dog du efter \
         eller en end er et for fra ham han hans har havde have hende hendes her hos hun hvad hvis hvor i ikke ind jeg \
         jer jo kunne man mange med meget men mig min mine mit mod ned noget nogle nu når og også om op os over på selv \
         sig sin sine sit skal skulle som sådan thi til ud under var vi vil ville vor være været",
    ),
    (
        "dutch",
        "aan al alles als altijd andere ben bij daar dan dat de der deze die dit doch doen door dus een eens en er ge \
         geen geweest haar had heb hebben heeft hem het hier hij hoe hun iemand iets ik in is ja je kan kon kunnen maar \
         me meer men met mij mijn moet na naar niet niets nog nu of om omdat onder ons ook op over reeds te tegen toch \
         toen tot u uit uw van veel voor want waren was wat werd wezen wie wil worden wordt zal ze zelf zich zij zijn zo \
         zonder zou",
    ),
    (
        "english",
        "a about above after again against all am an and any are as at be because been before being below between both \
         but by can did do does doing don down during each few for from further had has have having he her here hers \
         herself him himself his how i if in into is it its itself just me more most my myself no nor not now of off on \
         once only or other our ours ourselves out over own s same she should so some such t than that the their theirs \
         them themselves then there these they this those through to too under until up very was we were what when where \
         which while who whom why will with you your yours yourself yourselves",
    ),
    (
        "finnish",
        "ei eivät emme en et ette että he heidän hän hänen itse ja joka jos jotka kanssa koska kuin kuka kun me meidän \
         mikä minun minä mitä mukaan mutta ne niin nuo nyt nämä ole olemme olen olet olette oli olisi olivat olla olleet \
         ollut on ovat poikki se sekä sen siinä siitä sillä sinun sinä sitä tai te teidän tuo tämä tämän vaan vai vaikka yli",
    ),
    (
        "french",
        "à ai aie ait as au aura aurait aux avaient avais avait avec avez avions avons ayant c ce ces d dans de des du \
         elle en es est et étaient étais était étant été êtes eu eux fut il j je l la le leur lui m ma mais me même mes \
         moi mon n ne nos notre nous on ont ou par pas pour qu que qui s sa se sera serait seront ses soit sommes son sont \
         suis sur t ta te tes toi ton tu un une vos votre vous y",
    ),
    (
        "german",
        "aber alle allem allen aller alles als also am an andere anderem anderen anderer anderes anders auch auf aus bei \
         bin bis bist da damit dann das dass daß dazu dein deine deinem deinen deiner deines dem den denn der des dessen \
         dich die dies diese diesem diesen dieser dieses dir doch dort du durch ein eine einem einen einer eines einige \
         einmal er es etwas euch euer eure für gegen gewesen hab habe haben hat hatte hatten hier hin hinter ich ihm ihn \
         ihnen ihr ihre ihrem ihren ihrer ihres im in indem ins ist jede jedem jeden jeder jedes jene jener jenes jetzt \
         kann kein keine keinem keinen keiner keines können könnte machen man manche mein meine meinem meinen meiner \
         meines mich mir mit muss musste nach nicht nichts noch nun nur ob oder ohne sehr sein seine seinem seinen seiner \
         seines selbst sich sie sind so solche soll sollte sondern sonst über um und uns unser unter viel vom von vor \
         während war waren warst was weg weil weiter welche welchem welchen welcher welches wenn werde werden wie wieder \
         will wir wird wirst wo wollen wollte würde würden zu zum zur zwar zwischen",
    ),
    (
        "hungarian",
        "a ahogy ahol aki akik akkor alatt által amely amelyek ami amikor amit az azért azok azonban azt be csak de e egy \
         egyik el én és ez ezek ezt fel hanem hogy igen így ill ismét itt kell ki között le lehet lesz már más meg még \
         mellett mert mi minden mint mit most nem nincs ő ők ott pedig s sem szerint úgy után vagy vagyok valami van \
         vannak volt voltak",
    ),
    (
        "italian",
        "a abbiamo ad agli ai al all alla alle allo anche avete aveva c che chi ci coi col come con contro cui da dagli \
         dai dal dall dalla dalle dallo degli dei del dell della delle dello di dove e è ed era erano fu gli ha hai hanno \
         ho i il in io l la le lei li lo loro lui ma mi mia mie miei mio ne negli nei nel nell nella nelle nello noi non \
         nostra nostro o per perché più quale quanto quella quelle quelli quello questa queste questi questo sarà se sei \
         si sia siamo siete sono su sua sue sugli sui sul sull sulla sulle sullo suo suoi ti tra tu tua tuo tutti tutto un \
         una uno vi voi vostra vostro",
    ),
    (
        "norwegian",
        "alle at av bare ble bli blir blitt både da de deg dem den denne der dere deres det dette din disse du eller en \
         enn er et etter for fordi fra før ha hadde han hans har henne hennes her hun hva hvem hver hvilken hvis hvor \
         hvordan hvorfor i ikke ingen inn ja jeg kan kun kunne man mange med meg mellom men min mine mitt mot ned noe noen \
         nå når og også om opp oss over på seg selv siden sin sine sitt skal skulle slik som så til ut uten var ved vi vil \
         ville vår være vært å",
    ),
    (
        "portuguese",
        "a à ao aos aquela aquele aquilo as às até com como da das de dela dele deles depois do dos e ela elas ele eles em \
         entre era eram essa esse esta está estão este eu foi foram há isso isto já lhe mais mas me mesmo meu minha muito \
         na não nas nem no nos nós nossa nosso num numa o os ou para pela pelas pelo pelos por qual quando que quem são se \
         sem será seu seus só sou sua suas também te tem tenho teu tinha tu tua um uma você vocês vos",
    ),
    (
        "russian",
        "а без бы был была были было быть в вам вас во вот все всего всех вы где да даже для до его ее ей ему если есть \
         еще ж же за здесь и из или им их к как какой когда кто ли между меня мне мой моя мы на над нас не него нее ней \
         нет ни ним них но ну о об он она они от перед по под после потому при про с себе себя со так такой там тебя тем \
         то того тоже только том тот тут ты у уж уже чего чем через что чтобы эти этого этой этом этот эту я",
    ),
    (
        "spanish",
        "a al algo algunas algunos ante antes como con contra cual cuando de del desde donde durante e el él ella ellas \
         ellos en entre era eran eres es esa esas ese eso esos esta está estaba están estar estas este esto estos estoy \
         fue fueron ha había han has hasta hay he hemos la las le les lo los más me mi mí mis mucho muchos muy nada ni no \
         nos nosotros nuestra nuestro o os otra otras otro otros para pero poco por porque que qué quien quienes se sea \
         será si sí sin sobre somos son soy su sus también tanto te tengo tiene tienen todo todos tu tú tus un una uno \
         unos vosotros y ya yo",
    ),
    (
        "swedish",
        "alla allt att av blev bli blir blivit de dem den denna deras dess dessa det detta dig din dina ditt du där då \
         efter ej eller en er era ert ett från för ha hade han hans har henne hennes hon honom hur här i icke ingen inom \
         inte jag ju kan kunde man med mellan men mig min mina mitt mot mycket ni nu när någon något några och om oss på \
         samma sedan sig sin sina själv skulle som så sådan till under upp ut utan vad var vara varför varit varje vem vi \
         vid vilka vilken vilket vår våra vårt än är åt över",
    ),
    (
        "turkish",
        "acaba ama aslında az bazı belki biri birkaç biz bu çok çünkü da daha de defa diye eğer en gibi hem hep hepsi her \
         hiç için ile ise kez ki kim mı mu mü nasıl ne neden nerede nereye niçin niye o sanki şey siz şu tüm ve veya ya yani",
    ),
];

static STOP_WORDS: LazyLock<HashSet<(&str, &str)>> = LazyLock::new(|| {
    let pairs =
        |(language, words): (&'static str, &'static str)| words.split(' ').map(move |word| (language, word));
    LISTS.into_iter().flat_map(pairs).collect()
});

/// Whether a word in lower case is left out of vectors and queries.
pub(super) fn is_stop_word(language: Language, word: &str) -> bool {
    let known: &HashSet<(&str, &str)> = &STOP_WORDS;
    known.contains(&(language.name, word))
}
